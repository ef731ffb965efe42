package projected_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// say returns an outcome as text, to compare it.
func say(o outcome) string {
	if o.Err == nil {
		return fmt.Sprint(o.Status, " ", o.Result)
	}
	return fmt.Sprint(o.Status, " ", o.Result, ": ", o.Err)
}

func wantOutcomes(t *testing.T, got []outcome, err error, want ...string) {
	t.Helper()
	if err != nil {
		t.Fatalf("got error %v, want outcomes %q", err, want)
	}
	var said []string
	for _, o := range got {
		said = append(said, say(o))
	}
	assert.EqualSlices(t, said, want)
}

func wantOps(t *testing.T, s *store, want ...string) {
	t.Helper()
	assert.EqualSlices(t, s.take(), want)
}

// script fails those operations with err that are named, as "op n".
func script(err error, ops ...string) func(string, int) error {
	return func(op string, n int) error {
		if slices.Contains(ops, fmt.Sprint(op, " ", n)) {
			return err
		}
		return nil
	}
}

// beforeFirst calls do before the first operation op, which then proceeds.
func beforeFirst(op string, do func()) func(string, int) error {
	return func(asked string, n int) error {
		if asked == op && n == 1 {
			do()
		}
		return nil
	}
}

func mustCall[I, O any](t *testing.T, call func(context.Context, string, []I) ([]O, error), key string, inputs []I) []O {
	t.Helper()
	outs, err := call(t.Context(), key, inputs)
	assert.Must(t, err)
	return outs
}

func mustResume(t *testing.T, resume func(context.Context, string) (projected.Projection[string], error), key string) {
	t.Helper()
	_, err := resume(t.Context(), key)
	assert.Must(t, err)
}

// pass advances the time of a bubble, and waits for what that causes.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestUndisturbedCallReadsCommitsProjects(t *testing.T) {
	t.Parallel()
	s := newStore()
	got, err := whole(3).Provide(s).Call(t.Context(), "k", []string{"a", "bad", "b"})
	wantOutcomes(t, got, err, "projected 0", "projected rejected", "projected 1")
	wantOps(t, s, "read", "commit", "project")
	assert.EqualSlices(t, s.views["k"], []string{"a", "b"})
}

func TestReplayOfAProjectedEntryIsOneRead(t *testing.T) {
	t.Parallel()
	s := newStore()
	w := whole(3).Provide(s)
	_, _ = w.Call(t.Context(), "k", []string{"a"})
	s.take()
	got, err := w.Call(t.Context(), "k", []string{"a"})
	wantOutcomes(t, got, err, "projected 0")
	wantOps(t, s, "read")
}

// A process has died between the two writes. The replay finds its input committed and the record
// pending, and finishes the view.
func TestBacklogIncluded_ReplayFinishesAPendingRecord(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.add("k", "a")
	got, err := whole(0).Provide(s).Call(t.Context(), "k", []string{"a"})
	wantOutcomes(t, got, err, "projected 0")
	wantOps(t, s, "read", "project")
	assert.EqualSlices(t, s.views["k"], []string{"a"})
}

func TestBacklogIncluded_NextBatchCoversEverythingUnprojected(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.add("k", "a", "b")
	got, err := whole(0).Provide(s).Call(t.Context(), "k", []string{"c"})
	wantOutcomes(t, got, err, "projected 2")
	assert.EqualSlices(t, s.views["k"], []string{"a", "b", "c"})
}

func TestConflictingCommitIsFoldedAgain(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = beforeFirst("commit", func() { s.add("k", "rival") })
	got, err := whole(1).Provide(s).Call(t.Context(), "k", []string{"a"})
	wantOutcomes(t, got, err, "projected 1")
	wantOps(t, s, "read", "commit", "read", "commit", "project")
	assert.EqualSlices(t, s.views["k"], []string{"rival", "a"})
}

func TestLostCommitIsFoundAndProjected(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = script(lost, "commit 1")
	got, err := whole(1).Provide(s).Call(t.Context(), "k", []string{"a"})
	wantOutcomes(t, got, err, "projected 0")
	wantOps(t, s, "read", "commit", "read", "project")
}

// The projection has happened, and its reply was lost. The next read finds that nothing is pending.
func TestLostProjectionIsFoundDone(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = script(lost, "project 1")
	got, err := whole(1).Provide(s).Call(t.Context(), "k", []string{"a"})
	wantOutcomes(t, got, err, "projected 0")
	wantOps(t, s, "read", "commit", "project", "read")
	assert.EqualSlices(t, s.views["k"], []string{"a"})
}

func TestRefusedProjectionIsResumed(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = script(refused, "project 1", "project 2")
	got, err := whole(1).Provide(s).Call(t.Context(), "k", []string{"a"})
	wantOutcomes(t, got, err, "projected 0")
	wantOps(t, s, "read", "commit", "project", "read", "project", "read", "project")
}

// A sweeper projects the record first. The fence refuses the projection of the call, and the next
// read finds that nothing is pending.
func TestRacedProjectionLandsOnce(t *testing.T) {
	t.Parallel()
	for _, unfenced := range []bool{false, true} {
		s := newStore()
		s.unfencedProject = unfenced
		s.on = func(op string, n int) error {
			if op == "project" && n == 1 {
				_, err := whole(0).Provide(s).Resume(t.Context(), "k")
				return err
			}
			return nil
		}
		got, err := whole(1).Provide(s).Call(t.Context(), "k", []string{"a"})
		wantOutcomes(t, got, err, "projected 0")
		if once := len(s.views["k"]) == 1; once == unfenced {
			t.Errorf("unfenced %v: got view %q", unfenced, s.views["k"])
		}
	}
}

// A projection of an old record must not clear the marker that a later commit has set.
func TestStaleProjectionLeavesTheMarker(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = beforeFirst("project", func() { s.add("k", "later") })
	got, err := whole(0).Provide(s).Call(t.Context(), "k", []string{"a"})
	wantOutcomes(t, got, err, "projected 0")
	assert.EqualSlices(t, s.views["k"], []string{"a", "later"})
	wantOps(t, s, "read", "commit", "project", "read", "project")
}

// If the commit still fails after its last retry the call fails, and nothing is projected.
func TestCommitDecides_CommitNotKnownFailsTheCall(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = script(refused, "commit 1", "commit 2")
	got, err := whole(1).Provide(s).Call(t.Context(), "k", []string{"a"})
	e, ok := errors.AsType[*fold.Error](err)
	if got != nil || !ok || e.Attempts != 2 || !errors.Is(err, refused) {
		t.Errorf("got %v, %v, want the fold's error after 2 attempts", got, err)
	}
	wantOps(t, s, "read", "commit", "read", "commit")
}

// If the projection still fails after its last retry every input is Committed, with the last cause.
// There are 2+n tries: the first, and 1+n when it is resumed.
func TestExhaustedProjectionIsCommitted(t *testing.T) {
	t.Parallel()
	for retries := range 3 {
		s := newStore()
		tries := 0
		s.on = func(op string, n int) error {
			if op == "project" {
				tries = n
				return &storeError{fmt.Sprint("refused ", n)}
			}
			return nil
		}
		got, err := whole(retries).Provide(s).Call(t.Context(), "k", []string{"a", "b"})
		last := fmt.Sprint("refused ", retries+2)
		wantOutcomes(t, got, err, "committed 0: "+last, "committed 1: "+last)
		assert.Equal(t, tries, retries+2)
		if cause, ok := got[0].Cause(); !ok || cause.what != last {
			t.Errorf("got cause %v, want %s", cause, last)
		}
		if left, err := whole(0).Provide(s).Resume(t.Context(), "k"); err == nil || left != nil {
			t.Errorf("got %v, %v, want the failure", left, err)
		}
		before := tries
		own := whole(5)
		own.Retry = schedule.Recurs(retries)
		if _, err := own.Provide(s).Resume(t.Context(), "k"); err == nil || tries-before != retries+1 {
			t.Errorf("got %v after %d projections, want %d by a schedule of its own", err, tries-before, retries+1)
		}
	}
}

// The cause is the last failure, even if that is of the read before a projection.
func TestFailedResumeReadIsTheCause(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = func(op string, n int) error {
		switch {
		case op == "project":
			return refused
		case op == "read" && n > 1:
			return &storeError{"unreadable"}
		}
		return nil
	}
	got, err := whole(1).Provide(s).Call(t.Context(), "k", []string{"a"})
	wantOutcomes(t, got, err, "committed 0: unreadable")
}

// After the commit no defect, panic or end of the context fails the call, and none of them is
// retried.
func TestCommitDecides_AfterTheCommitNothingFailsTheCall(t *testing.T) {
	t.Parallel()
	defect := errors.New("defect")
	tests := []struct {
		name    string
		pending func(record) bool
		project func(cancel func()) error
		cause   string
		is      error
	}{
		{name: "defect", project: func(func()) error { return defect }, cause: "defect", is: defect},
		{name: "panic", project: func(func()) error { panic("boom") }, cause: "panic: boom"},
		{name: "panic of pending", pending: func(record) bool { panic("boom") }, cause: "panic: boom"},
		{name: "panic with a typed failure", project: func(func()) error { panic(refused) }, cause: "panic: refused"},
		{name: "ended context", project: func(cancel func()) error { cancel(); return context.Canceled }, is: context.Canceled},
		{name: "typed failure in an ended context", project: func(cancel func()) error { cancel(); return refused }, is: refused},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			s := newStore()
			s.on = func(op string, _ int) error {
				if op == "project" {
					return tt.project(cancel)
				}
				return nil
			}
			w := whole(5)
			if tt.pending != nil {
				w.Pending = tt.pending
			}
			got, err := w.Provide(s).Call(ctx, "k", []string{"a"})
			if err != nil || got[0].Status != projected.Committed || got[0].Result != "0" {
				t.Fatalf("got %v, %v, want Committed", got, err)
			}
			if tt.is != nil && !errors.Is(got[0].Err, tt.is) {
				t.Errorf("got cause %v, want %v", got[0].Err, tt.is)
			}
			if tt.cause != "" && got[0].Err.Error() != tt.cause {
				t.Errorf("got cause %v, want %v", got[0].Err, tt.cause)
			}
			if tries := strings.Count(strings.Join(s.take(), " "), "project"); tries > 1 {
				t.Errorf("got %d projections: it was retried", tries)
			}
		})
	}
}

// The context ends during a commit that succeeds. Nothing more is done, and the inputs are
// Committed.
func TestCommitDecides_ContextEndsInTheCommit(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	s := newStore()
	s.on = beforeFirst("commit", cancel)
	got, err := whole(5).Provide(s).Call(ctx, "k", []string{"a"})
	wantOutcomes(t, got, err, "committed 0: context canceled")
	wantOps(t, s, "read", "commit")
}

// A projection may say which entries it has left pending, and fail all the same: then nothing is
// known of the others.
func TestEntriesAndAFailure(t *testing.T) {
	t.Parallel()
	defect := errors.New("defect")
	project := func(*store, context.Context, string, record) (projected.Projection[string], error) {
		return projected.Projection[string]{"a": refused}, defect
	}
	got, err := projected.New(commit(0), record.pending, project).Provide(newStore()).Call(t.Context(), "k", []string{"a", "b"})
	wantOutcomes(t, got, err, "committed 0: defect", "committed 1: defect")
}

func TestPanicInResumeIsTheCause(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = func(op string, n int) error {
		switch {
		case op == "project" && n == 1:
			return refused
		case op == "read" && n == 2:
			panic("boom")
		}
		return nil
	}
	got, err := whole(5).Provide(s).Call(t.Context(), "k", []string{"a"})
	wantOutcomes(t, got, err, "committed 0: panic: boom")
	s.on = func(string, int) error { panic("boom") }
	_, err = whole(5).Provide(s).Resume(t.Context(), "k")
	if p, ok := errors.AsType[*failure.PanicError](err); !ok || len(p.Stack) == 0 || !strings.Contains(err.Error(), "k") {
		t.Errorf("got %v, want the panic and the key", err)
	}
	s.on = script(refused, "project 2", "project 3")
	w := whole(0)
	w.Retry = schedule.Forever().While(func(error) bool { panic("boom") })
	got, err = w.Provide(s).Call(t.Context(), "k", []string{"b"})
	wantOutcomes(t, got, err, "committed 1: panic: boom")
}

// With E = error every error is a typed failure, but a panic and the end of the context are still
// not retried.
func TestErrorAsE(t *testing.T) {
	t.Parallel()
	tries := 0
	f := fold.New[error](ident, (*store).Read, step, (*store).Commit, schedule.Recurs(2))
	w := projected.WholeRecord(f, record.pending, func(*store, context.Context, string, record) error {
		if tries++; tries == 1 {
			return errors.New("anything")
		}
		panic("boom")
	})
	got, err := w.Provide(newStore()).Call(t.Context(), "k", []string{"a"})
	if err != nil || tries != 2 || got[0].Err.Error() != "panic: boom" {
		t.Errorf("got %v, %v after %d tries, want one resume and its panic", got, err, tries)
	}
}

func TestConcurrentRecovery_ResumeWithNothingPendingIsOneRead(t *testing.T) {
	t.Parallel()
	s := newStore()
	left, err := whole(3).Provide(s).Resume(t.Context(), "k")
	if err != nil || len(left) > 0 {
		t.Errorf("got %v, %v, want nothing left", left, err)
	}
	wantOps(t, s, "read")
}

func TestConcurrentRecovery_ResumesLandOnce(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.add("k", "a", "b")
	done := make(chan error, 8)
	for range cap(done) {
		go func() {
			_, err := whole(20).Provide(s).Resume(t.Context(), "k")
			done <- err
		}()
	}
	for range cap(done) {
		assert.NoError(t, <-done)
	}
	assert.EqualSlices(t, s.views["k"], []string{"a", "b"})
}

func TestReliableMarker_PendingOfTheZeroRecord(t *testing.T) {
	t.Parallel()
	s := newStore()
	got, err := whole(0).Provide(s).Call(t.Context(), "new", []string{"bad"})
	wantOutcomes(t, got, err, "projected rejected")
	wantOps(t, s, "read")
}

// Nothing is kept in memory between calls. A new value, as in another process, goes on from
// what the store has.
func TestStatelessCalls_NothingIsKept(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = script(refused, "project 1", "project 2")
	got, err := whole(0).Provide(s).Call(t.Context(), "k", []string{"a"})
	wantOutcomes(t, got, err, "committed 0: refused")
	if left, err := whole(0).Provide(s).Resume(t.Context(), "k"); err != nil || len(left) > 0 {
		t.Errorf("got %v, %v, want nothing left", left, err)
	}
	assert.EqualSlices(t, s.views["k"], []string{"a"})
}

func TestReserveKeepsTimeForTheProjection(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name           string
		reserve, limit time.Duration
		commit         time.Duration // the part of the time that the commit gets, 0 without a deadline
	}{
		{"a quarter by default", 0, 40 * time.Second, 30 * time.Second},
		{"as set", 5 * time.Second, 40 * time.Second, 35 * time.Second},
		{"at most half", 30 * time.Second, 40 * time.Second, 20 * time.Second},
		{"no deadline", 5 * time.Second, 0, 0},
	}
	for _, tt := range tests {
		assert.RunInBubble(t, tt.name, func(t *testing.T) {
			ctx, cancel := t.Context(), context.CancelFunc(func() {})
			if tt.limit > 0 {
				ctx, cancel = context.WithTimeout(ctx, tt.limit)
			}
			defer cancel()
			var commitBy, projectBy time.Time
			var commitCtx context.Context
			w := whole(0)
			w.Reserve = tt.reserve
			write := w.Fold.Write
			w.Fold.Write = func(s *store, ctx context.Context, key string, read, next record) (record, error) {
				commitBy, _ = ctx.Deadline()
				commitCtx = ctx
				return write(s, ctx, key, read, next)
			}
			project := w.Project
			w.Project = func(s *store, ctx context.Context, key string, r record) (projected.Projection[string], error) {
				projectBy, _ = ctx.Deadline()
				return project(s, ctx, key, r)
			}
			began := time.Now()
			assert.Must(t, assert.Err(w.Provide(newStore()).Call(ctx, "k", []string{"a"})))
			if tt.limit == 0 {
				if !commitBy.IsZero() || !projectBy.IsZero() {
					t.Errorf("got deadlines %v, %v, want none", commitBy, projectBy)
				}
				return
			}
			if commitCtx.Err() == nil {
				t.Error("the context of the commit goes on after the call")
			}
			if got := commitBy.Sub(began); got != tt.commit {
				t.Errorf("got %v for the commit, want %v", got, tt.commit)
			}
			if got := projectBy.Sub(began); got != tt.limit {
				t.Errorf("got %v for the projection, want %v", got, tt.limit)
			}
		})
	}
}

// A commit that uses up its part of the time fails with an unknown outcome, while the context of
// the call goes on.
func TestCommitThatUsesUpItsTime(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
		defer cancel()
		w := whole(5)
		w.Fold.Write = func(_ *store, ctx context.Context, _ string, _, _ record) (record, error) {
			<-ctx.Done()
			return record{}, &storeError{"timed out"}
		}
		_, err := w.Provide(newStore()).Call(ctx, "k", []string{"a"})
		e, ok := errors.AsType[*fold.Error](err)
		if !ok || !e.Unknown || e.Attempts != 1 || ctx.Err() != nil {
			t.Errorf("got %v, want unknown after one attempt, and time left", err)
		}
	})
}

func TestOutcomeTypes(t *testing.T) {
	t.Parallel()
	assert.Equal(t, fmt.Sprint(projected.Status(0), projected.Projected, projected.Committed), "unknown projected committed")
	var o outcome
	if cause, ok := o.Cause(); ok || cause != nil {
		t.Errorf("got cause %v of nothing", cause)
	}
	o.Err = fmt.Errorf("wrapped: %w", refused)
	if cause, ok := o.Cause(); !ok || cause != refused {
		t.Errorf("got cause %v, want %v", cause, refused)
	}
}

func TestBadPartsPanicByName(t *testing.T) {
	t.Parallel()
	good := perRow(0)
	tests := []struct {
		want  string
		build func()
	}{
		{"ProjectedWrite.Pending is nil", func() { projected.New(good.Fold, nil, good.Project) }},
		{"ProjectedWrite.Project is nil", func() { projected.New(good.Fold, good.Pending, nil) }},
		{"ProjectedWrite.Project is nil", func() {
			projected.WholeRecord(good.Fold, good.Pending, (func(*store, context.Context, string, record) error)(nil))
		}},
		{"ProjectedWrite.Pending is nil", func() { w := good; w.Pending = nil; w.Provide(nil) }},
		{"FoldWrite.Read is nil", func() { w := good; w.Fold.Read = nil; w.Provide(nil) }},
		{"ProjectedWrite.Reserve is negative", func() { w := good; w.Reserve = -1; w.Provide(nil) }},
		{"Rows: of is nil", func() {
			projected.Rows((func(record) seq)(nil), (*store).Missing, (*store).Put, (*store).Clear)
		}},
		{"Rows: missing is nil", func() { projected.Rows(rowOf, nil, (*store).Put, (*store).Clear) }},
		{"Rows: put is nil", func() { projected.Rows(rowOf, (*store).Missing, nil, (*store).Clear) }},
		{"Rows: clear is nil", func() { projected.Rows(rowOf, (*store).Missing, (*store).Put, nil) }},
		{"size is not positive", func() { projected.RowsChunked(0, rowOf, (*store).Missing, (*store).Put, (*store).Clear) }},
		{"ProjectedWrite.Pending is nil", func() { w := good; w.Pending = nil; projected.NewSweeper(w, newStore(), (*store).PendingKeys) }},
		{"pendingKeys is nil", func() { projected.NewSweeper(good, nil, nil) }},
		{"StateView: put is nil", func() { projected.StateView[ledger]("v", nil) }},
		{"Tail: put is nil", func() { projected.Tail[ledger]("v", nil) }},
		{"InTx: show is nil", func() { projected.InTx[int, *shelf]("v", nil) }},
		{"needs a name", func() { projected.Tail("", (*bank).put) }},
		{"Await: ProjectedWrite.Find is nil", func() { _, _ = good.Provide(newStore()).Await(t.Context(), "k", "a") }},
		{"there are no views", func() { projected.Views[ledger, string, string, txLog]() }},
	}
	for _, tt := range tests {
		assert.Panics(t, tt.want, tt.build)
	}
}
