package kit

import (
	"context"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/schedule"
)

// Verdict is the result of [Judge].
type Verdict struct {
	Steps []Step
	// Broken is nil if no law was broken.
	Broken *Violation
	// Record is what the store held in the end. It is nil if that is unknown, or if nothing was stored.
	Record any
	// Commits counts the commits that succeeded, and Checks the calls of the invariant.
	Commits, Checks int
}

// Judge makes one history on a new key, and calls the store's Invariant after each write that leaves the record not
// pending. choose is that of [Interleave]. With wholePuts, a put gets all missing rows instead of one. Judge
// changes store, which must serve no other history.
//
// Unlike [Play], Judge compares no IDs. Those laws would fail a correct pipeline whose input removes an entry, or
// leaves the view and the marker as they are.
func Judge(ctx context.Context, store *Store, key any, c Cast, wholePuts bool, choose func(n int) int) Verdict {
	store.wholePuts = wholePuts
	if store.ReadWithoutIDs != nil {
		store.Read = store.ReadWithoutIDs // Otherwise a sweeper would look up more inputs than the history has.
	}
	j := &judge{store: store, key: key}

	w := c.world(ctx, &session{store: store, key: key, history: &History{}})
	w.program = j
	w.interleave(choose)

	// Delayed writes land after a sweep, because only then does the invariant see what they do to the view.
	j.sweep(w)
	for _, delayed := range w.network {
		w.deliver(delayed)
		j.sweep(w)
	}

	return Verdict{Steps: w.history.Steps, Broken: j.broken, Record: j.record, Commits: j.commits, Checks: j.checks}
}

// judge is the [Program] of [Judge].
type judge struct {
	store *Store
	key   any

	// record and pending are what the store has held since the last write.
	record  any
	pending bool
	// writes counts the writes that have reached the store, including those that it has refused.
	writes          int
	commits, checks int
	broken          *Violation
}

func (j *judge) Broken() *Violation { return j.broken }

func (j *judge) Stored() string {
	if j.pending {
		return "pending"
	}
	return "clear"
}

func (j *judge) Call(do Do, retry schedule.Schedule, ctx context.Context, ns []int) string {
	returned, err := j.call(j.watching(do, ns), retry, ctx, ns)
	j.notePanic("the pipeline", err)
	if err != nil {
		return "failed: " + firstLine(err)
	}
	return returned
}

// call submits the inputs with the numbers ns, or resumes the key if there are none. It returns a panic as an error.
func (j *judge) call(do Do, retry schedule.Schedule, ctx context.Context, ns []int) (returned string, err error) {
	defer failure.Recover(&err)

	if len(ns) == 0 {
		left, err := j.store.Resume(do, retry, ctx, j.key)
		if len(left) > 0 {
			return "entries are left", err
		}
		return "done", err
	}

	answers, err := j.store.Call(do, retry, ctx, j.key, ns)
	return returnedText(answers, err), err
}

// watching returns the Do of one call, whose operations are checked when they reach the store. It labels each read
// with the IDs of the call's inputs.
func (j *judge) watching(do Do, ns []int) Do {
	known := 0 // The value of j.writes for which the call's record is current.

	return func(ctx context.Context, op Op) error {
		basis := known // A delayed write lands when the call has moved on.

		watched := op
		watched.Run = func(ctx context.Context) error { return j.perform(ctx, op, basis == j.writes) }
		if op.Kind == Read {
			for _, n := range ns {
				watched.IDs = append(watched.IDs, j.store.ID(j.key, n))
			}
		}

		err := do(ctx, watched)
		wroteAlone := op.Kind.writes() && j.writes == basis+1
		if err == nil && (op.Kind == Read || wroteAlone) {
			known = j.writes
		}
		return err
	}
}

// perform performs an operation and checks it. undisturbed says that no other write has come between the operation
// and the read that it relies on.
func (j *judge) perform(ctx context.Context, op Op, undisturbed bool) error {
	err := run(ctx, op)
	j.notePanic("the last "+string(op.Kind), err)

	mustSucceed := op.Kind == Read || undisturbed
	if err != nil && mustSucceed && j.broken == nil {
		j.broken = broke(TakesAll, "the last %s failed, although no other write was in its way: %v", op.Kind, err)
	}
	if !op.Kind.writes() {
		return err
	}

	j.writes++
	if op.Kind == Commit && err == nil {
		j.commits++
	}
	if j.commits > 0 && j.broken == nil {
		j.checkWrite(ctx, op.Kind)
	}
	return err
}

// checkWrite checks the contents of a record that is not pending, and the listing of one that has just become pending.
func (j *judge) checkWrite(ctx context.Context, write Kind) {
	wasPending := j.pending
	j.record, j.pending, j.broken = j.store.checkContents(ctx, j.key, write, wasPending)

	switch {
	case !j.pending:
		j.checks++
	case !wasPending:
		j.checkListing(ctx)
	}
}

func (j *judge) notePanic(where string, err error) {
	if isPanic(err) && j.broken == nil {
		j.broken = Panicked(NoPanic, where, err)
	}
}

// sweep resumes the key if it is pending, and checks that it is neither pending nor listed afterwards.
func (j *judge) sweep(w *world) {
	if j.pending && j.broken == nil {
		perform := func(ctx context.Context, op Op) error { return w.performUnchecked(ctx, "last sweeper", op, "") }
		j.Call(perform, never, w.ctx, nil)
	}
	if j.pending && j.broken == nil {
		j.broken = broke(Settles, "the record is still pending after a sweep that nothing has disturbed")
	}
	j.checkListing(w.ctx)
}

func (j *judge) checkListing(ctx context.Context) {
	if j.broken != nil {
		return
	}

	lister := session{store: j.store, key: j.key, state: State{Pending: j.pending}}
	lister.checkIndex(ctx)
	j.broken = lister.broken
}
