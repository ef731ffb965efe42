package projected_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

type seq = iter.Seq2[string, string]

func TestRowsUndisturbed(t *testing.T) {
	t.Parallel()
	s := newStore()
	got, err := perRow(0).Provide(s).Call(t.Context(), "k", []string{"a", "b"})
	wantOutcomes(t, got, err, "projected 0", "projected 1")
	wantOps(t, s, "read", "commit", "missing", "put a", "put b", "clear")
	assert.EqualSlices(t, s.rows["k"], []string{"a", "b"})
}

// Laws IndividualOutcomes and PartialProjections: one row is throttled. Its entry is Committed with
// that cause, and the others are Projected. The call does not retry. A resume later writes exactly
// the row that is missing.
func TestIndividualOutcomes_ThrottledRow(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = script(&storeError{"throttled"}, "put b 1", "put b 2")
	got, err := perRow(5).Provide(s).Call(t.Context(), "k", []string{"a", "b", "c", "bad"})
	wantOutcomes(t, got, err, "projected 0", "committed 1: throttled", "projected 2", "projected rejected")
	wantOps(t, s, "read", "commit", "missing", "put a", "put b", "put c")
	left, err := perRow(0).Provide(s).Resume(t.Context(), "k")
	if err != nil || fmt.Sprint(left) != "map[b:throttled]" {
		t.Errorf("got %v, %v, want b left", left, err)
	}
	wantOps(t, s, "read", "missing", "put b")
	left, err = perRow(0).Provide(s).Resume(t.Context(), "k")
	if err != nil || len(left) > 0 {
		t.Errorf("got %v, %v, want nothing left", left, err)
	}
	wantOps(t, s, "read", "missing", "put b", "clear")
	assert.EqualSlices(t, s.rows["k"], []string{"a", "c", "b"})
}

// If the reply to the put of a row was lost its entry is Committed, because Projected must not be a
// guess.
func TestLostRowIsCommitted(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = script(lost, "put a 1")
	got, err := perRow(0).Provide(s).Call(t.Context(), "k", []string{"a"})
	wantOutcomes(t, got, err, "committed 0: lost")
	assert.NoError(t, assert.Err(perRow(0).Provide(s).Resume(t.Context(), "k")))
	wantOps(t, s, "read", "commit", "missing", "put a", "read", "missing", "clear")
	assert.EqualSlices(t, s.rows["k"], []string{"a"})
}

// Rows that a sweeper has written first are neither written again nor reported as a failure.
func TestRowsASweeperWroteFirst(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = beforeFirst("missing", func() { mustResume(t, perRow(0).Provide(s).Resume, "k") })
	got, err := perRow(1).Provide(s).Call(t.Context(), "k", []string{"a", "b"})
	wantOutcomes(t, got, err, "projected 0", "projected 1")
	assert.EqualSlices(t, s.rows["k"], []string{"a", "b"})
}

func TestPartiallyProjectedReplay(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = script(refused, "put b 1", "put b 2")
	w := perRow(0).Provide(s)
	got, err := w.Call(t.Context(), "k", []string{"a", "b"})
	wantOutcomes(t, got, err, "projected 0", "committed 1: refused")
	got, err = w.Call(t.Context(), "k", []string{"a", "b"})
	wantOutcomes(t, got, err, "projected 0", "committed 1: refused")
	got, err = w.Call(t.Context(), "k", []string{"a", "b"})
	wantOutcomes(t, got, err, "projected 0", "projected 1")
	assert.EqualSlices(t, s.rows["k"], []string{"a", "b"})
}

// The clear of an older record is refused, so the marker that a later commit has set stays until
// the row of that commit is there.
func TestRefusedStaleClear(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = beforeFirst("clear", func() { s.add("k", "later") })
	got, err := perRow(1).Provide(s).Call(t.Context(), "k", []string{"a"})
	wantOutcomes(t, got, err, "projected 0")
	wantOps(t, s, "read", "commit", "missing", "put a", "clear", "read", "missing", "put later", "clear")
	assert.EqualSlices(t, s.rows["k"], []string{"a", "later"})
}

// In a ferry each caller of a batch gets an outcome of its own.
func TestMixedOutcomesThroughTheLanes(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = script(refused, "put b 1")
	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(string) string { return "k" }, perRow(0).Provide(s).Call)
	outs, errs := lanes.SubmitAll(t.Context(), []string{"a", "b", "c", "bad"})
	assert.Must(t, errors.Join(errs...))
	statuses := map[string]projected.Status{}
	for i, input := range []string{"a", "b", "c", "bad"} {
		statuses[input] = outs[i].Status
	}
	if statuses["a"] != projected.Projected || statuses["c"] != projected.Projected || statuses["bad"] != projected.Projected {
		t.Errorf("got %v, want all but b Projected", statuses)
	}
	// It is up to the ferry which inputs share a batch. The row of b is missing until a later
	// batch, if there is one, writes it.
	if statuses["b"] != projected.Committed {
		t.Errorf("got %v, want b Committed", statuses)
	}
	assert.NoError(t, lanes.Close(t.Context()))
}

// Each of the three rules of Rows is switched off, and the scenario for it must then go wrong.
func TestRowRulesSwitchedOff(t *testing.T) {
	t.Parallel()
	// This put reports no failures, so the marker is cleared too early.
	deaf := func(s *store, ctx context.Context, key string, rows []string) []error {
		s.Put(ctx, key, rows)
		return make([]error, len(rows))
	}
	tests := []struct {
		name  string
		rules rules
		put   func(*store, context.Context, string, []string) []error
		on    func(s *store) func(string, int) error
		wrong func(s *store) bool
	}{
		{
			name: "rows are idempotent", rules: rules{unconditionalRows: true},
			on: func(s *store) func(string, int) error {
				return beforeFirst("put a", func() { s.Put(context.Background(), "k", []string{"a"}) })
			},
			wrong: func(s *store) bool { return len(s.rows["k"]) != 2 },
		},
		{
			name: "the clear waits for every row", put: deaf,
			on:    func(*store) func(string, int) error { return script(refused, "put b 1") },
			wrong: func(s *store) bool { return !s.records["k"].behind && len(s.rows["k"]) < len(s.records["k"].log) },
		},
		{
			name: "the clear is fenced", rules: rules{unfencedClear: true},
			on: func(s *store) func(string, int) error {
				return beforeFirst("clear", func() { s.add("k", "later") })
			},
			wrong: func(s *store) bool { return !s.records["k"].behind && len(s.rows["k"]) < len(s.records["k"].log) },
		},
	}
	for _, tt := range tests {
		for _, off := range []bool{false, true} {
			t.Run(fmt.Sprint(tt.name, "/off=", off), func(t *testing.T) {
				t.Parallel()
				s := newStore()
				s.on = tt.on(s)
				put := (*store).Put
				if off {
					s.rules = tt.rules
					if tt.put != nil {
						put = tt.put
					}
				}
				w := projected.New(commit(0), record.pending, projected.Rows(rowOf, (*store).Missing, put, (*store).Clear))
				mustCall(t, w.Provide(s).Call, "k", []string{"a", "b"})
				if got := tt.wrong(s); got != off {
					t.Errorf("went wrong: %v, with rows %q and %+v", got, s.rows["k"], s.records["k"])
				}
			})
		}
	}
}

func TestEntriesWithoutARowDoNotHoldTheMarker(t *testing.T) {
	t.Parallel()
	of := func(r record) seq {
		return rowOf(record{log: slices.DeleteFunc(slices.Clone(r.log), func(id string) bool { return id == "rowless" })})
	}
	s := newStore()
	w := projected.New(commit(0), record.pending, projected.Rows(of, (*store).Missing, (*store).Put, (*store).Clear))
	got, err := w.Provide(s).Call(t.Context(), "k", []string{"a", "rowless"})
	wantOutcomes(t, got, err, "projected 0", "projected 1")
	if s.records["k"].behind {
		t.Error("the marker is still set")
	}
}

func TestWrongCountIsADefectThatNeverClears(t *testing.T) {
	t.Parallel()
	for _, n := range []int{0, 1, 3} {
		put := func(*store, context.Context, string, []string) []error { return make([]error, n) }
		s := newStore()
		w := projected.New(commit(3), record.pending, projected.Rows(rowOf, (*store).Missing, put, (*store).Clear))
		got := mustCall(t, w.Provide(s).Call, "k", []string{"a", "b"})
		count, ok := errors.AsType[*projected.CountError](got[0].Err)
		want := fmt.Sprintf(`projected: put "k": returned %d errors for 2 rows`, n)
		if !ok || count.Got != n || count.Want != 2 || count.FailedKey() != "k" || count.Error() != want || !failure.IsPermanent(count) {
			t.Errorf("got %v, want %s, for good", got[0].Err, want)
		}
		wantOps(t, s, "read", "commit", "missing")
	}
}

func TestChunks(t *testing.T) {
	t.Parallel()
	var chunks [][]string
	put := func(s *store, ctx context.Context, key string, rows []string) []error {
		chunks = append(chunks, slices.Clone(rows))
		return s.Put(ctx, key, rows)
	}
	s := newStore()
	s.on = script(refused, "put b 1")
	w := projected.New(commit(0), record.pending, projected.RowsChunked(2, rowOf, (*store).Missing, put, (*store).Clear))
	got, err := w.Provide(s).Call(t.Context(), "k", []string{"a", "b", "c", "d", "e"})
	wantOutcomes(t, got, err, "projected 0", "committed 1: refused", "projected 2", "projected 3", "projected 4")
	assert.Equal(t, fmt.Sprint(chunks), "[[a b] [c d] [e]]")
}

// The context ends behind the first of several chunks. The rows that were written count, all others
// are returned as pending, and the marker is not cleared.
func TestContextEndsBetweenChunks(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	s := newStore()
	s.on = func(op string, _ int) error {
		if op == "put a" {
			cancel()
		}
		return nil
	}
	w := projected.New(commit(3), record.pending, projected.RowsChunked(1, rowOf, (*store).Missing, (*store).Put, (*store).Clear))
	got, err := w.Provide(s).Call(ctx, "k", []string{"a", "b", "c"})
	wantOutcomes(t, got, err, "projected 0", "committed 1: context canceled", "committed 2: context canceled")
	wantOps(t, s, "read", "commit", "missing", "put a")
	ctx, cancel = context.WithCancel(t.Context())
	defer cancel()
	got, err = w.Provide(s).Call(ctx, "l", []string{"a"}) // Behind the last one it only has to be cleared.
	wantOutcomes(t, got, err, "committed 0: context canceled")
	wantOps(t, s, "read", "commit", "missing", "put a")
}

func TestListedWithoutACause(t *testing.T) {
	t.Parallel()
	project := func(*store, context.Context, string, record) (projected.Projection[string], error) {
		return projected.Projection[string]{"a": nil, "elsewhere": refused}, nil
	}
	got, err := projected.New(commit(0), record.pending, project).Provide(newStore()).Call(t.Context(), "k", []string{"a", "b"})
	wantOutcomes(t, got, err, "committed 0: "+projected.ErrNoCause.Error(), "projected 1")
}

// After the commit not even a panic of ID fails the call.
func TestPanicOfIDIsTheCause(t *testing.T) {
	t.Parallel()
	w := perRow(0)
	w.Fold.ID = func(string) string { panic("boom") }
	s := newStore()
	s.on = script(refused, "put a 1")
	got, err := w.Provide(s).Call(t.Context(), "k", []string{"a", "b"})
	wantOutcomes(t, got, err, "committed 0: panic: boom", "committed 1: panic: boom")
	got, err = w.Provide(s).Call(t.Context(), "l", []string{"a"}) // Nothing is asked when all went well.
	wantOutcomes(t, got, err, "projected 0")
}
