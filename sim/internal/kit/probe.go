package kit

import (
	"context"
	"errors"
)

// A probe calls one of the user's functions while its requests fail. The simulation injects its faults around those
// functions, so it never runs their own error handling.
//
// Any error is a correct answer, and so is a true result: a store may ignore its context, retry, or use a cache. A
// failed write may also land at any later time. So a probe has no session, which expects to see every change, and
// asks only what a late write cannot make false: is everything there that the function has claimed?
type probe struct {
	name   string
	writes bool
	// run calls the function on a pending record with an empty view. It returns a *Violation if the answer is
	// false, and otherwise the function's error.
	run func(ctx context.Context, key, record any) error
}

// maxExpiries is the number of points at which the context of a probe expires, one after the other.
const maxExpiries = 12

// probes returns a probe for each function that could hide an error. Other scripts do this for a commit and a
// clear. A listing may be incomplete, because the sweeper lists again.
func (s *Store) probes() []probe {
	var all []probe
	switch {
	case s.ReadWithoutIDs == nil:
		all = []probe{s.readProbe("Read", s.Read)}
	case s.OwnMarks:
		all = []probe{s.readProbe("ReadFor or Entries", s.Read), s.readProbe("Read or Entries", s.ReadWithoutIDs)}
	default: // The user's Read need not fetch the entries that a probe compares.
		all = []probe{s.readProbe("ReadFor", s.Read)}
	}

	switch {
	case s.Rows != nil:
		all = append(all, probe{name: "missing", run: s.probeMissing}, probe{name: "put", writes: true, run: s.probePut})
	case !s.Viewless:
		all = append(all, probe{name: "Project", writes: true, run: s.probeProject})
	}
	return all
}

func (s *Store) readProbe(name string, read func(context.Context, any) (any, error)) probe {
	return probe{name: name, run: func(ctx context.Context, key, record any) error {
		got, err := read(ctx, key)
		if err != nil {
			return err
		}

		if !same(s.Log(got), s.Log(record)) || s.Pending(got) != s.Pending(record) {
			return broke(ReadFails, "%s returned %q (pending: %v) and no error, but the store has %q (pending: %v)",
				name, s.Log(got), s.Pending(got), s.Log(record), s.Pending(record))
		}
		return nil
	}}
}

func (s *Store) probeMissing(ctx context.Context, key, record any) error {
	want := s.Want(record)
	named, err := s.Rows.Missing(ctx, key, record)
	if err != nil {
		return err
	}

	if absent := s.notInView(ctx, key, without(want, named)); len(absent) > 0 {
		return broke(ReadFails, "missing returned %q and no error, but the view lacks %q", named, absent)
	}
	return nil
}

func (s *Store) probePut(ctx context.Context, key, record any) error {
	op := s.putOp(key, record, s.Want(record))
	if len(op.IDs) == 0 {
		return nil // A pipeline never calls put without rows.
	}

	err := op.Run(ctx)
	if errors.As(err, new(*countError)) {
		return broke(PutAnswers, "put returned %s", err)
	}

	if absent := s.notInView(ctx, key, op.rowsWith(noError)); len(absent) > 0 {
		return broke(WriteFails, "put returned no error for the rows %q, which are not in the view", absent)
	}
	return err
}

func (s *Store) probeProject(ctx context.Context, key, record any) error {
	if s.WritesThrough && !s.Pending(record) {
		return nil // A pipeline never projects such a record.
	}

	want := s.Want(record)
	pending, err := s.Project(Direct, ctx, key, record)

	law := WriteFails
	var claimed []any
	for _, id := range want {
		if _, isPending := pending[id]; err == nil && !isPending {
			claimed = append(claimed, id)
		}
	}
	if now, err := s.Read(context.WithoutCancel(ctx), key); err == nil && !s.Pending(now) {
		claimed = want
		if s.Checkpointed {
			law = Covered
		}
	}

	if absent := s.notInView(ctx, key, claimed); len(absent) > 0 {
		return broke(law, "Project, or the put that it calls, reported the entries %q as written, which are not in the view", absent)
	}
	if len(pending) > 0 {
		return errLeft
	}
	return err
}

// notInView returns those of ids that the view is known to lack. A view that cannot be read proves nothing, because
// the fault may have cost the store its connection.
func (s *Store) notInView(ctx context.Context, key any, ids []any) []any {
	if len(ids) == 0 {
		return nil
	}

	view, err := s.View(context.WithoutCancel(ctx), key)
	if err != nil {
		return nil
	}
	return without(ids, view)
}

// pendingRecord commits three inputs to a new key, and reads its record. It retries, because an earlier probe may
// have cost the store its connection.
func (s *Store) pendingRecord(ctx context.Context, key any) (record any, err error) {
	read := s.Read
	if s.OwnMarks {
		// A view takes such a log for a sweeper's. Only then does it save its checkpoint after a cancellation, which
		// shows what its put has claimed.
		read = s.ReadWithoutIDs
	}

	for range 3 {
		if _, err = s.Call(onlyCommit, never, ctx, key, []int{0, 1, 2}); err != nil {
			continue
		}
		if record, err = read(ctx, key); err == nil {
			break
		}
	}
	return record, err
}

// Expire runs every probe with a context that expires at the function's first request, then at its second, and so
// on. It returns the names of the functions that it could not make fail.
func Expire(t T) (unreached []string) {
	t.Helper()
	t.Run("a failed request is reported", func(t T, store *Store) {
		for _, p := range store.probes() {
			failed := false
			v := contained(func() (v *Violation) {
				failed, v = p.expire(t.Context(), store)
				return v
			})

			if v != nil {
				v.Text = "when its context was cancelled, " + v.Text
				t.Broken(v)
			} else if !failed {
				unreached = append(unreached, p.name)
			}
		}
	})
	return unreached
}

// expire reports whether the function has returned an error at least once.
func (p probe) expire(ctx context.Context, store *Store) (failed bool, v *Violation) {
	// All keys are drawn, so that those of later checks do not depend on timing.
	var keys [maxExpiries]any
	for i := range keys {
		keys[i] = store.NewKey()
	}

	var key, record any
	for calls := range maxExpiries {
		if calls == 0 || p.writes {
			key = keys[calls]
			defer store.Resume(Direct, never, ctx, key) // Only keeps later listings short.

			var err error
			if record, err = store.pendingRecord(ctx, key); err != nil {
				break // A store may need time to recover. Other checks say whether it does.
			}
		}

		faulty := expireAfter(ctx, calls)
		err := p.run(faulty, key, record)
		faulty.cancel()
		if errors.As(err, &v) || !faulty.expired() {
			break
		}
		failed = failed || err != nil
	}
	return failed, v
}
