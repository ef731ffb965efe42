package kit

import (
	"context"
	"slices"
	"time"

	"github.com/sourcegraph/conc"
)

// Why a commit could not be overtaken.
const (
	ignoresContext = "needs requests that use the context which they are given"
	rivalWasLate   = "a second writer was blocked or too slow: if each handle has a lock, and several processes may use the store, set SecondHandle"
	behindTimeout  = "requests that share one context with a timeout cannot be told apart"
	requestFailed  = "a request failed"
)

// Overtake checks that a commit returns its own fence. One that fetches the fence with a read after its write may get that
// of a later commit, which its caller then overwrites. Overtake returns what it could not try.
//
// The simulation cannot find that, because a commit is one operation to it. So a [rival] gets between the commit's
// requests. Timing decides only whether the rival gets there. The violation is a stale commit that has succeeded, which
// no correct store allows at any speed.
//
// The subtest must run in real time, because virtual time stands still while the rival waits for a lock.
func Overtake(t T, has Has) (gaps []Gap) {
	t.Helper()
	if t.Failed() {
		return nil
	}

	t.Run(OwnFence.Name, func(t T, store *Store) {
		o := &overtaking{store: store, rivalStore: store, key: store.NewKey()}
		if has.Second {
			o.rivalStore = store.Second()
		}

		if v := contained(func() *Violation { return o.check(t.Context()) }); v != nil {
			t.Broken(v)
		} else if o.untried != "" {
			gaps = []Gap{{What: "a token from a later read", Why: o.untried}}
		}
	})
	return gaps
}

// overtaking is the state of [Overtake].
type overtaking struct {
	store, rivalStore *Store
	key               any

	untried string // Why the check is incomplete, or "".
}

// check tries the commit that creates a record and one that replaces it, because most stores have a request for each.
func (o *overtaking) check(ctx context.Context) *Violation {
	if v := o.checkCommit(ctx, 0, 1, 2); v != nil {
		return v
	}
	return o.checkCommit(ctx, 3, 4, 5)
}

// checkCommit commits the input first, lets a rival commit second before that returns, and then commits third on the
// record that it has returned. Other parts of the test check errors.
func (o *overtaking) checkCommit(ctx context.Context, first, second, third int) *Violation {
	defer o.store.Resume(Direct, never, ctx, o.key)

	began := time.Now()
	read, err := o.store.ReadFor(ctx, o.key, []int{first, third})
	if err != nil {
		o.untried = requestFailed
		return nil
	}
	r := newRival(time.Since(began))

	var seen, later, returned any
	look := func() (written bool, err error) {
		seen, err = o.rivalStore.ReadFor(ctx, o.key, []int{first, second})
		return err == nil && o.holds(seen, first), err
	}
	overtake := func() (err error) {
		later, err = o.commit(ctx, o.rivalStore, seen, second)
		return err
	}

	var both conc.WaitGroup
	both.Go(func() { r.run(look, overtake) })
	both.Go(func() {
		defer r.stop()
		returned, err = o.commit(yielding{Context: ctx, rival: r}, o.store, read, first)
	})
	both.Wait()

	if err != nil || r.err != nil {
		o.untried = requestFailed
		return nil
	}
	if why := r.untried(); why != "" {
		o.untried = why
	}

	// A commit that returns the rival's whole record, and not only its fence, loses nothing.
	isStale := later != nil && o.holds(later, second) && !o.holds(returned, second)
	if !isStale {
		return nil
	}
	if _, err := o.commit(ctx, o.store, returned, third); err != nil {
		return nil
	}
	return broke(OwnFence, "w2 committed %q after the write of w1 was stored, and before it returned. "+
		"w1 then committed on the record that its write had returned, which lacks that input, and was not refused", o.store.ID(o.key, second))
}

func (o *overtaking) commit(ctx context.Context, store *Store, read any, n int) (stored any, err error) {
	next, _ := store.Step(read, o.key, n)
	return store.Write(ctx, o.key, read, next)
}

func (o *overtaking) holds(record any, n int) bool {
	return slices.Contains(o.store.Log(record), o.store.ID(o.key, n))
}
