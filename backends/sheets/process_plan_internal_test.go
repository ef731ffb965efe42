package sheets

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
)

// queued returns the rows of a transaction with two tasks, as the n-th in a queue.
func queued(id string, n int, change ...func(*queueRow)) []queueRow {
	tx := Transaction{ID: id, Tasks: []Task{
		Insert(id+"1", "S", "id", Row{"id": id + "1", "_version": 1}),
		Insert(id+"2", "S", "id", Row{"id": id + "2", "_version": 1}),
	}}
	rows := rowsOf(tx, 2*n, int64(2*n-1), StatusPending)
	for i := range rows {
		for _, f := range change {
			f(&rows[i])
		}
	}
	return rows
}

// stateOf returns the state after commit 100, with these rows in the queue.
func stateOf(rows ...queueRow) *state {
	st := &state{fence: fence.State{Number: 100}, index: newIndex(100, 0, 2), meta: &metaSheet{}, firstRow: 2, tail: 1, rows: rows}
	for _, r := range rows {
		st.tail = max(st.tail, r.at)
	}
	st.index.learn(100, 2, rows)
	st.regroup()
	return st
}

// The ways in which rows may differ from new ones.
func is(status Status) func(*queueRow)    { return func(r *queueRow) { r.status = status } }
func tried(attempts int) func(*queueRow)  { return func(r *queueRow) { r.attempts = attempts } }
func dependsOn(id string) func(*queueRow) { return func(r *queueRow) { r.dependsOn = id } }
func at(updated time.Time) func(r *queueRow) {
	return func(r *queueRow) { r.updated, r.created = updated, updated }
}
func claimedBy(stamp string) func(r *queueRow) {
	return func(r *queueRow) { r.status, r.code, r.message = StatusProcessing, stampCode, stamp }
}

// TestPlan has a line for each reason to run a transaction, to let it wait, or to let it fail. The lease
// is a minute.
func TestPlan(t *testing.T) {
	t.Parallel()
	long := at(noon.Add(-time.Minute))
	tests := []struct {
		name string
		d    planner // without what is the same in all lines
		rows []queueRow
		want string
	}{
		{"nothing", planner{}, nil, ""},
		{"new ones", planner{}, slices.Concat(queued("a", 1), queued("b", 2)), "run a, run b"},
		{"in the order of their sequences", planner{}, slices.Concat(queued("b", 2), queued("a", 1)), "run a, run b"},
		{"one that ended", planner{}, slices.Concat(queued("a", 1, is(StatusDone)), queued("b", 2)), "run b"},
		{"claimed by an earlier release", planner{}, slices.Concat(queued("a", 1, claimedBy("7")), queued("b", 2)), "run a, run b"},
		{"claimed by two commits", planner{}, slices.Concat(queued("a", 1, claimedBy("7"))[:1], queued("a", 1, claimedBy("8"))[1:]), "a waits: claimed until 12:01"},
		{"a time of the far future", planner{}, queued("a", 1, is(StatusProcessing), at(noon.Add(time.Hour))), "reconcile a"},
		{"claimed without a stamp", planner{}, queued("a", 1, is(StatusProcessing)), "a waits: claimed until 12:01"},
		{"claimed without a stamp, long ago", planner{}, slices.Concat(queued("a", 1, is(StatusProcessing), long), queued("b", 2)), "reconcile a, run b"},
		{"half done, long ago", planner{}, slices.Concat(queued("a", 1, is(StatusDone), long)[:1], queued("a", 1, long)[1:]), "reconcile a"},
		{"incomplete", planner{}, slices.Concat(queued("a", 1)[:1], queued("b", 2)), "a waits: incomplete 1 of 2 until 12:01, b waits: behind a"},
		{"incomplete, long ago", planner{}, slices.Concat(queued("a", 1, long)[1:], queued("b", 2)), "fail a (invalid_task: incomplete: 1 of 2 rows), run b"},
		{"malformed", planner{}, slices.Concat(queued("a", 1, func(r *queueRow) { r.problem = "odd" }), queued("b", 2)), "fail a (invalid_task: odd), run b"},
		{"tried before", planner{}, queued("a", 1, tried(2)), "run a"},
		{"tried too often", planner{}, slices.Concat(queued("a", 1, tried(3)), queued("b", 2)), "fail a (retry_limit_exceeded: 3 attempts), run b"},
		{"the last attempt", planner{}, queued("a", 1, claimedBy("7"), tried(3)), "run a"},
		{"given back in this pass", planner{later: map[string]bool{"a": true}}, slices.Concat(queued("a", 1, tried(1)), queued("b", 2)), "a waits: retry 1, b waits: behind a"},
		{"given back for the last time", planner{later: map[string]bool{"a": true}}, queued("a", 1, tried(3)), "fail a (retry_limit_exceeded: 3 attempts)"},
		{"more than there is room for", planner{room: 1}, slices.Concat(queued("a", 1), queued("b", 2), queued("c", 3)), "run a, b waits: budget, c waits: behind b"},
		{"more than fits a batch", planner{weight: 1}, slices.Concat(queued("a", 1), queued("b", 2)), "run a, b waits: budget"},
		{"after the time is up", planner{closed: true}, slices.Concat(queued("a", 1), queued("b", 2)), "a waits: budget, b waits: behind a"},
		{"after one that is done", planner{}, slices.Concat(queued("a", 1, is(StatusDone)), queued("b", 2, dependsOn("a"))), "run b"},
		{"after one that runs before", planner{}, slices.Concat(queued("a", 1), queued("b", 2, dependsOn("a"))), "run a, run b"},
		{"after one that failed", planner{}, slices.Concat(queued("a", 1, is(StatusFailed)), queued("b", 2, dependsOn("a"))), "fail b (dependency_failed: the transaction it depends on failed)"},
		{"after one that comes later", planner{}, slices.Concat(queued("a", 1, dependsOn("b")), queued("b", 2)), "fail a (dependency_failed: the transaction it depends on comes later), run b"},
		{"after one that is not there", planner{}, queued("a", 1, dependsOn("z")), "fail a (dependency_failed: the transaction it depends on is not in the queue)"},
	}
	for _, tt := range tests {
		d := tt.d
		d.now, d.lease, d.maxAttempts = noon, time.Minute, 3
		if d.room == 0 {
			d.room = 10
		}
		if d.weight == 0 {
			d.weight = maxRequest
		}
		p := d.plan(stateOf(tt.rows...))
		if got := planText(p); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
		if got, want := p.prepares(), strings.Contains(tt.want, "fail ") || strings.Contains(tt.want, "reconcile "); got != want {
			t.Errorf("%s: something must be written first: got %v, want %v", tt.name, got, want)
		}
	}
}

func planText(p plan) string {
	var all []string
	for _, f := range p.fails {
		all = append(all, fmt.Sprintf("fail %s (%s: %s)", f.g.id, f.code, f.why))
	}
	for _, list := range []struct {
		does   string
		groups []*group
	}{{"reconcile", p.reconcile}, {"run", p.run}} {
		for _, g := range list.groups {
			all = append(all, list.does+" "+g.id)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(p.waiting)) {
		w, _ := errors.AsType[*WaitingError](p.waiting[id])
		text := fmt.Sprintf("%s waits: %s", w.Transaction, w.Why)
		switch w.Why {
		case WaitingBehind:
			text += " " + w.Behind
		case WaitingRetry:
			text += fmt.Sprint(" ", w.Attempt)
		case WaitingIncomplete:
			text += fmt.Sprintf(" %d of %d", w.Have, w.Want)
		}
		if !w.Until.IsZero() {
			text += w.Until.Format(" until 15:04")
		}
		all = append(all, text)
	}
	return strings.Join(all, ", ")
}

// TestWaitingErrors has the texts that people see.
func TestWaitingErrors(t *testing.T) {
	t.Parallel()
	tests := []struct {
		err  WaitingError
		want string
	}{
		{WaitingError{Why: WaitingBudget}, "the pass ended before it"},
		{WaitingError{Why: WaitingBehind, Behind: "b"}, `held back by transaction "b"`},
		{WaitingError{Why: WaitingIncomplete, Have: 1, Want: 2, Until: noon}, "incomplete, 1 of 2 rows, until 2026-03-01T12:00:00.000Z"},
		{WaitingError{Why: WaitingRetry, Attempt: 2}, "retried later, attempt 2"},
		{WaitingError{Why: WaitingClaimed, Until: noon}, "claimed until 2026-03-01T12:00:00.000Z"},
	}
	for _, tt := range tests {
		tt.err.Transaction = "a"
		if got, want := tt.err.Error(), `sheets: transaction "a" waits: `+tt.want; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// TestCounts has what the fence row says of a queue after a commit: how many rows have each status, where
// the first open transaction is, and whether somebody else has written there.
func TestCounts(t *testing.T) {
	t.Parallel()
	a, b := queued("a", 1), queued("b", 2, is(StatusProcessing))
	now := func(rows []queueRow, status Status) []queueRow {
		return (&group{id: rows[0].transaction, rows: rows}).set(noon, status, "", "")
	}
	tests := []struct {
		name string
		tail int64 // as the fence row had it
		ch   change
		want fence.State // only what is compared
	}{
		{"nothing", 5, change{}, fence.State{Tail: 5, Head: 2, Counter: 4, Counts: [4]int64{2, 2, 0, 0}}},
		{"one is claimed", 5, change{rows: now(a, StatusProcessing)}, fence.State{Tail: 5, Head: 2, Counter: 4, Counts: [4]int64{0, 4, 0, 0}}},
		{"one is done", 5, change{rows: now(a, StatusDone)}, fence.State{Tail: 5, Head: 4, Counter: 4, Counts: [4]int64{0, 2, 2, 0}}},
		{"the last one fails", 5, change{rows: slices.Concat(now(a, StatusDone), now(b, StatusFailed))}, fence.State{Tail: 5, Head: 6, Counter: 4, Counts: [4]int64{0, 0, 2, 2}}},
		{"one is added", 5, change{added: queued("c", 3)}, fence.State{Tail: 7, Head: 2, Counter: 6, Counts: [4]int64{4, 2, 0, 0}}},
		{"somebody else has added one", 3, change{}, fence.State{Tail: 5, Head: 2, Counter: 4, Foreign: 1, Counts: [4]int64{2, 4, 0, 0}}},
		{"somebody has edited one", 5, change{edits: 2}, fence.State{Tail: 5, Head: 2, Counter: 4, Foreign: 1, Tampered: 2, Counts: [4]int64{2, 2, 0, 0}}},
		{"rows move", 5, change{layout: true}, fence.State{Tail: 5, Head: 2, Counter: 4, Layout: 1, Counts: [4]int64{2, 2, 0, 0}}},
	}
	for _, tt := range tests {
		st := stateOf(slices.Concat(a, b)...)
		st.counter = 4
		st.fence.Tail = tt.tail
		next := fence.State{Counts: [4]int64{2, 2, 0, 0}}
		tt.ch.assignRows(st)
		tt.ch.updateFence(st, &next)
		got := fence.State{Tail: next.Tail, Head: next.Head, Counter: next.Counter, Foreign: next.Foreign, Tampered: next.Tampered, Layout: next.Layout, Counts: next.Counts}
		if !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
}
