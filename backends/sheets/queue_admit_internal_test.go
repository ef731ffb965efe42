package sheets

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// knowing returns the state of [stateOf] in which the table S is set up.
func knowing(rows ...queueRow) *state {
	st := stateOf(rows...)
	st.meta.rows = map[string]metaRow{mappingKey + "S": {at: 2, text: jsonText(sheetMapping{Logical: "S", Canonical: "s1", Projection: "s2", Key: "id"})}}
	st.counter = st.index.lastSequence()
	return st
}

// newTx returns a transaction with a task for each letter.
func newTx(id, tasks string) Transaction {
	tx := Transaction{ID: id}
	for _, letter := range tasks {
		tx.Tasks = append(tx.Tasks, Insert(string(letter), "S", "id", Row{"id": string(letter), "_version": 1}))
	}
	return tx
}

// TestARefusedTransactionTakesNobodyAlong enqueues transactions of several callers in one batch. Each has
// an answer of its own: a sequence, or why it is refused.
func TestARefusedTransactionTakesNobodyAlong(t *testing.T) {
	t.Parallel()
	depends := func(tx Transaction, on string) Transaction { tx.DependsOn = on; return tx }
	elsewhere := newTx("b", "x")
	elsewhere.Tasks[0].Sheet = "T"
	held := newTx("a", "ab")
	rows := rowsOf(held, 2, 1, StatusPending)
	ended := slices.Clone(rows)
	for i := range ended {
		ended[i].status, ended[i].payload = StatusDone, redacted
	}
	tests := []struct {
		name string
		rows []queueRow
		txs  []Transaction
		want string
	}{
		{"new ones", nil, []Transaction{newTx("b", "xy"), newTx("c", "z")}, "b at 1 pending, c at 3 pending; adds b c"},
		{"behind others", rows, []Transaction{newTx("b", "x")}, "b at 3 pending; adds b"},
		{"held already", rows, []Transaction{newTx("b", "x"), held, newTx("c", "y")}, "b at 3 pending, a at 1 pending, c at 4 pending; adds b c"},
		{"done already", ended, []Transaction{held, newTx("c", "y")}, "a at 1 done, c at 3 pending; adds c"},
		{"twice in the batch", nil, []Transaction{newTx("b", "xy"), newTx("b", "xy"), newTx("c", "z")}, "b at 1 pending, b at 1 pending, c at 3 pending; adds b c"},
		{"twice with other tasks", nil, []Transaction{newTx("b", "xy"), newTx("b", "xz"), newTx("b", "x"), newTx("c", "z")}, "b at 1 pending, duplicate_transaction, duplicate_transaction, c at 3 pending; adds b c"},
		{"held with other tasks", rows, []Transaction{newTx("a", "a"), newTx("a", "abc"), newTx("a", "ba"), newTx("c", "z")}, "duplicate_transaction, duplicate_transaction c, duplicate_task b, c at 3 pending; adds c"},
		{"a task of a held one", rows, []Transaction{newTx("b", "xb"), newTx("c", "x")}, "duplicate_task b, c at 3 pending; adds c"},
		{"a task of another in the batch", nil, []Transaction{newTx("b", "x"), newTx("c", "zx"), newTx("d", "z")}, "b at 1 pending, duplicate_task x, d at 2 pending; adds b d"},
		{"a table that is not set up", nil, []Transaction{elsewhere, newTx("c", "z")}, "sheet_not_found x, c at 1 pending; adds c"},
		{"after one in the queue", rows, []Transaction{depends(newTx("b", "x"), "a")}, "b at 3 pending; adds b"},
		{"after one in the batch", nil, []Transaction{newTx("b", "x"), depends(newTx("c", "z"), "b")}, "b at 1 pending, c at 2 pending; adds b c"},
		{"after one that is refused", nil, []Transaction{elsewhere, depends(newTx("c", "z"), "b"), newTx("d", "y")}, "sheet_not_found x, dependency_failed, d at 1 pending; adds d"},
	}
	for _, tt := range tests {
		st := knowing(tt.rows...)
		before := st.counter
		var answers []string
		for _, tx := range tt.txs {
			next, a, changed := step(st, tx)
			if changed != (next != st) {
				t.Errorf("%s: %s: changed is %v, and the state says otherwise", tt.name, tx.ID, changed)
			}
			if st = next; a.refused != nil {
				answers = append(answers, strings.TrimSpace(fmt.Sprint(a.refused.Code, " ", a.refused.Task)))
				continue
			}
			answers = append(answers, fmt.Sprintf("%s at %d %s", a.TransactionID, a.Sequence, a.Verdict))
		}
		text, tasks := strings.Join(answers, ", ")+"; adds", 0
		for _, e := range st.added {
			text, tasks = text+" "+e.tx.ID, tasks+len(e.tx.Tasks)
		}
		if text != tt.want || st.counter != before+int64(tasks) {
			t.Errorf("%s: got %s, and the counter went from %d to %d, want %s", tt.name, text, before, st.counter, tt.want)
		}
		// As one list they are taken together or not at all.
		if next, all, changed := stepAll(knowing(tt.rows...), tt.txs); len(all) != len(tt.txs) || strings.Contains(text, "_") && (changed || len(next.added) > 0) {
			t.Errorf("%s, as one list: got %d answers and %d added, want all of them or none", tt.name, len(all), len(next.added))
		} else if changed != (len(next.added) > 0) {
			t.Errorf("%s, as one list: changed is %v, with %d added", tt.name, changed, len(next.added))
		}
	}
}

// TestVerdicts has the verdict of a transaction whose tasks are in different states, and in which state a
// queue with it alone is.
func TestVerdicts(t *testing.T) {
	t.Parallel()
	const pending, processing, done, failed = StatusPending, StatusProcessing, StatusDone, StatusFailed
	tests := []struct {
		tasks []Status
		code  Code
		want  string
		state State
	}{
		{nil, "", "done", StateIdle},
		{[]Status{pending, pending}, "", "pending", StatePending},
		{[]Status{done, pending}, "", "pending", StatePending},
		{[]Status{failed, pending}, CodeConflict, "pending", StatePending},
		{[]Status{processing, processing}, "", "pending", StateRecovering},
		{[]Status{done, processing}, "", "pending", StateRecovering},
		{[]Status{done, done}, "", "done", StateProcessed},
		{[]Status{done, failed}, CodeConflict, "failed (conflict)", StateFailed},
		{[]Status{failed, done}, CodeConflict, "failed (conflict)", StateFailed},
		{[]Status{failed, failed}, CodeDiscarded, "failed (discarded)", StateProcessed},
	}
	for _, tt := range tests {
		var facts []taskFact
		for _, status := range tt.tasks {
			fact := taskFact{status: status}
			if status == failed {
				fact.code = string(tt.code)
			}
			facts = append(facts, fact)
		}
		if got := verdictOf(facts); got.String() != tt.want || got.Final() != (tt.want != "pending") {
			t.Errorf("%v: got %v, final %v, want %s", tt.tasks, got, got.Final(), tt.want)
		}
		var s QueueStatus
		if len(facts) > 0 {
			s.count("a", facts)
		}
		if got := s.state(); got != tt.state || len(s.RecentFailures) != s.Failed {
			t.Errorf("%v: got state %s and %+v, want %s", tt.tasks, got, s, tt.state)
		}
	}
}

// TestTasksThatAreInTheQueueTwice has copies of rows. What is done is never applied again, and of open ones nobody
// knows which is meant.
func TestTasksThatAreInTheQueueTwice(t *testing.T) {
	t.Parallel()
	moved := func(by int, rows []queueRow) []queueRow {
		for i := range rows {
			rows[i].at += by
		}
		return rows
	}
	another := func(r *queueRow) { r.transaction = "z" }
	const twice = "duplicate_task its task id is in the queue twice"
	tests := []struct {
		name string
		rows []queueRow
		from int // the first row that is held
		want string
	}{
		{"nothing twice", slices.Concat(queued("a", 1, is(StatusDone)), queued("b", 2)), 2, "b, first 4"},
		{"one that is done", slices.Concat(queued("a", 1, is(StatusDone)), moved(2, queued("a", 1, another)), queued("c", 3)), 2, "twin 4 twin 5 c, first 4"},
		{"one that failed", slices.Concat(queued("a", 1, is(StatusFailed)), moved(2, queued("a", 1, another)), queued("c", 3)), 2, "z " + twice + " c, first 4"},
		{"one that is open", slices.Concat(queued("a", 1), moved(2, queued("a", 1, another)), queued("c", 3)), 2, "a " + twice + " z " + twice + " c, first 2"},
		{"the id of a transaction that has ended", slices.Concat(queued("a", 1, is(StatusDone)), queued("b", 2, func(r *queueRow) { r.transaction = "a" })), 4, "a invalid_task has the id of a transaction that has ended, first 4"},
	}
	for _, tt := range tests {
		st := stateOf(tt.rows...)
		st.firstRow = tt.from
		st.rows = slices.DeleteFunc(st.rows, func(r queueRow) bool { return r.at < tt.from })
		st.regroup()
		var got []string
		for _, r := range st.duplicates {
			got = append(got, fmt.Sprint("twin ", r.at))
		}
		for _, g := range st.groups {
			got = append(got, strings.TrimSpace(fmt.Sprint(g.id, " ", g.code, " ", g.problem)))
		}
		if text := fmt.Sprint(strings.Join(got, " "), ", first ", st.head()); text != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, text, tt.want)
		}
	}
}
