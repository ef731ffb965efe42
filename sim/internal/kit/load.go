package kit

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// A load is a number of writers that write until they are stopped: two to each key, so that they
// conflict, and with two entries in a call, so that a write by half can be recognized.
const (
	loadKeys = 4
	sharing  = 2
	perCall  = 2
)

// Ack is the acknowledgement of an input: the number of its key in the load, its own number, and
// whether it was projected.
type Ack struct {
	Key, N    int
	Projected bool
}

// String returns the acknowledgement as a line that ParseAck reads.
func (a Ack) String() string { return fmt.Sprint(a.Key, a.N, a.Projected) }

// ParseAck parses a line that String returned.
func ParseAck(line string) (a Ack, err error) {
	if _, err = fmt.Sscan(line, &a.Key, &a.N, &a.Projected); err != nil {
		err = fmt.Errorf("%q is not an acknowledgement: %w", line, err)
	}
	return a, err
}

// WriteForever makes calls until ctx ends. It calls acked for each input that was acknowledged,
// after the call has returned and for one input at a time. It returns an error when 200 calls in a
// row have failed.
func WriteForever(ctx context.Context, call func(key int, ns []int) ([]Answer, error), acked func(Ack)) error {
	const enough = 200
	var failed atomic.Int64 // Calls in a row.
	var telling sync.Mutex
	errs := make([]error, loadKeys*sharing)
	together(len(errs), func(w int) {
		key, first := w%loadKeys, w/loadKeys*perCall
		for n := first; ctx.Err() == nil && failed.Load() < enough; n += sharing * perCall {
			answers, err := call(key, []int{n, n + 1})
			if errs[w] = err; err != nil {
				failed.Add(1)
				continue
			}
			failed.Store(0)
			telling.Lock()
			for i, a := range answers {
				acked(Ack{key, n + i, a.Projected})
			}
			telling.Unlock()
		}
	})
	if failed.Load() < enough {
		return nil
	}
	for _, err := range errs {
		if err != nil {
			return fmt.Errorf("gave up when %d calls in a row had failed: %w", enough, err)
		}
	}
	return nil
}

// Witness has the keys of a load, and the inputs that were acknowledged.
type Witness struct {
	keys []any
	acks []Ack
	// First is the number of the first key.
	First int
}

// NewWitness returns a Witness of new keys.
func NewWitness(newKey func() (n int, key any)) *Witness {
	w := &Witness{}
	for i := range loadKeys {
		n, key := newKey()
		if i == 0 {
			w.First = n
		}
		w.keys = append(w.keys, key)
	}
	return w
}

// Acked records acknowledgements.
func (w *Witness) Acked(acks ...Ack) { w.acks = append(w.acks, acks...) }

// Acks returns how many acknowledgements were recorded.
func (w *Witness) Acks() int { return len(w.acks) }

// Check compares what the store holds for the keys with what was acknowledged, projects what is
// pending, and checks that too. Nobody else may use the keys meanwhile.
func (w *Witness) Check(ctx context.Context, store *Store) *Violation {
	for number, key := range w.keys {
		if v := w.check(ctx, store, number, key); v != nil {
			v.History = nil // There is no order of steps to show.
			return v
		}
	}
	return nil
}

func (w *Witness) check(ctx context.Context, store *Store, number int, key any) *Violation {
	s := &session{store: store, key: key, history: &History{}}
	s.look(ctx)
	s.checkState(State{})
	s.checkIndex(ctx)
	s.checkWhole(w.checkAcks(s, number) + 100)
	s.sweep(ctx)
	return s.broken
}

// checkAcks returns the number of the last input that was acknowledged.
func (w *Witness) checkAcks(s *session, number int) (last int) {
	log, view, want := setOf(s.state.Log), setOf(s.state.View), setOf(s.state.want)
	for _, a := range w.acks {
		if a.Key != number {
			continue
		}
		last = max(last, a.N)
		id := s.store.ID(s.key, a.N)
		switch {
		case !log[id]:
			s.broke(Durable, "input %d for the key %q was acknowledged, and its identity %q is not in the log, which has %d entries", a.N, s.key, id, len(log))
		case a.Projected && want[id] && !view[id]:
			s.broke(Durable, "input %d for the key %q was acknowledged as projected, and its identity %q is not in the view, which has %d entries", a.N, s.key, id, len(view))
		}
	}
	return last
}

// checkWhole looks for a call of which only one of the two entries was written, among the inputs
// with numbers less than below.
func (s *session) checkWhole(below int) {
	lists := [][]any{s.state.Log}
	mayBePartial := s.store.Rows != nil || s.store.ProjectsInParts && s.state.Pending
	if !mayBePartial {
		lists = append(lists, s.state.View)
	}
	for _, list := range lists {
		held := setOf(list)
		for n := 0; n < below; n += perCall {
			one, two := s.store.ID(s.key, n), s.store.ID(s.key, n+1)
			if held[one] != held[two] {
				s.broke(Whole, "inputs %d and %d for the key %q were written in one call, but only one of their identities %q and %q is in %q", n, n+1, s.key, one, two, list)
			}
		}
	}
}

func setOf(ids []any) map[any]bool {
	set := make(map[any]bool, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}

// Unsynced returns the violation of a process that acknowledged inputs without a successful sync.
func Unsynced(acks int) *Violation {
	return broke(Durable, "%d inputs were acknowledged, and in that time no sync of the process succeeded", acks)
}

// load is a running load. Start one with newLoad, and stop it with end.
type load struct {
	stop, abandon context.CancelFunc
	ended         chan struct{}
	err           error // Written before ended is closed.

	mu    sync.Mutex
	grown chan struct{} // guarded by mu; closed with the next acknowledgement
	acks  []Ack         // guarded by mu
}

// newLoad starts to write to the keys of a witness.
func newLoad(ctx context.Context, store *Store, w *Witness) *load {
	calls, abandon := context.WithCancel(ctx)
	writing, stop := context.WithCancel(ctx)
	l := &load{stop: stop, abandon: abandon, ended: make(chan struct{}), grown: make(chan struct{})}
	go func() {
		defer close(l.ended)
		// Calls do not end with writing, because a write that is left in the network could happen
		// while the witness checks the store.
		l.err = WriteForever(writing, func(key int, ns []int) ([]Answer, error) {
			return store.callOrGuess(Direct, patient, calls, w.keys[key], ns)
		}, l.acked)
	}()
	return l
}

func (l *load) acked(a Ack) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acks = append(l.acks, a)
	close(l.grown)
	l.grown = make(chan struct{})
}

func (l *load) seen() (acks int, grown <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acks), l.grown
}

// await returns when that many more inputs have been acknowledged. It returns a violation if the
// writers end, or if none is acknowledged for as long as limit.
func (l *load) await(more int) *Violation {
	until, _ := l.seen()
	for until += more; ; {
		acks, grown := l.seen()
		if acks >= until {
			return nil
		}
		select {
		case <-grown:
		case <-l.ended:
			return broke(GoesOn, "the writers ended: %v", l.err)
		case <-time.After(limit):
			return broke(GoesOn, "for %v no call has succeeded, although the writers retry", limit)
		}
	}
}

// end stops the writers, waits for the calls that are still running, and returns what was
// acknowledged. If the calls take longer than limit, it ends their contexts. It returns a violation
// if they do not return after that either.
func (l *load) end() (acks []Ack, v *Violation) {
	for _, stop := range []func(){l.stop, l.abandon} {
		stop()
		select {
		case <-l.ended:
			return l.acks, nil
		case <-time.After(limit):
		}
	}
	return nil, broke(GoesOn, "a call has not returned within %v after its context had ended", limit)
}
