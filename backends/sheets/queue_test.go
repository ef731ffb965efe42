package sheets_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

func TestSubmitAppliesAndAnswers(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		q := w.start()
		out, err := q.Submit(w.Context(), insert("t1", "u1", "Ann"))
		assert.Must(w, err)
		want := sheets.Verdict{Status: sheets.StatusDone}
		if out.Status != projected.Projected || out.Result.Verdict != want || out.Result.Sequence != 1 {
			w.Errorf("got %v %+v (%v), want projected, done, sequence 1", out.Status, out.Result, out.Err)
		}
		w.wantRows(usersTitle, "u1|Ann|1")
		w.wantColumn(colStatus, "done")
		w.wantColumn(colPayload, `{"redacted":true}`)
		out, err = q.Submit(w.Context(), insert("t2", "u1", "Bob"))
		assert.Must(w, err)
		if v := out.Result.Verdict; v.Status != sheets.StatusFailed || v.Code != sheets.CodeConflict {
			w.Errorf("verdict of a second insert: got %+v, want failed by a conflict", v)
		}
		w.wantRows(usersTitle, "u1|Ann|1")
	})
}

func TestEnqueueThenProcess(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		q := w.start()
		w.enqueue(q, insert("t1", "u1", "Ann"), insert("t2", "u2", "Bob"), update("t3", "u1", "Anna", 1), remove("t4", "u2", "Bob", 1))
		w.wantColumn(colStatus, "pending", "pending", "pending", "pending")
		w.wantRows(usersTitle)
		p := w.processAll(q)
		if p.Done != 4 || p.Failed != 0 || len(p.Waiting) != 0 {
			w.Errorf("got %+v, want 4 done", p)
		}
		w.wantRows(usersTitle, "u1|Anna|2")
		w.wantColumn(colStatus, "done", "done", "done", "done")
		w.wantColumn(colSequence, "1", "2", "3", "4")
	})
}

// The transactions of concurrent callers share one append and one apply, without a read.
func TestSubmitUnderLoadWritesTwiceAndReadsNothing(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		_, err := q.Submit(w.Context(), insert("first", "u", "warm"))
		assert.Must(w, err)
		slow := sheetstest.Fault{Delay: 500 * time.Millisecond}
		w.server.SetFaults(func(sheetstest.Call) sheetstest.Fault { return slow })
		w.server.ResetStats()
		const callers = 64
		var done sync.WaitGroup
		for i := range callers {
			done.Go(func() {
				key := fmt.Sprintf("u%02d", i)
				out, err := q.Submit(w.Context(), insert("t"+key, key, "x"))
				if err != nil || out.Result.Verdict.Status != sheets.StatusDone {
					w.Errorf("submit: got %+v, %v, want done", out, err)
				}
			})
		}
		done.Wait()
		stats := w.server.Stats()
		// Callers who come while the first batch is under way share the second one. If all come at
		// once, there is one batch.
		if got := stats[sheetstest.OpBatchUpdate].Calls; got != 4 && got != 2 {
			w.Errorf("writes: got %d, want two for each of at most two batches", got)
		}
		assert.Equal(w, stats[sheetstest.OpGet].Calls, 0)
		assert.Equal(w, len(w.server.Rows(w.id, usersTitle)), callers+2)
	})
}

// Of the callers who share a batch, only those whose transactions are refused or fail learn of that.
func TestCallersOfABatchHaveTheirOwnAnswers(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		_, err := q.Submit(w.Context(), insert("t0", "u0", "Zed"))
		assert.Must(w, err)
		taken := insert("t2", "u2", "Bob")
		taken.Tasks[0].ID = "t0-1"
		w.server.SetFaults(func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Delay: time.Second} })
		var done sync.WaitGroup
		for _, tx := range []sheets.Transaction{insert("t1", "u1", "Ann"), taken, insert("t3", "u0", "again"), insert("t4", "u4", "Dee")} {
			done.Go(func() {
				out, err := q.Submit(w.Context(), tx)
				got := fmt.Sprint(out.Result.Verdict)
				if e, ok := errors.AsType[*sheets.Error](err); ok {
					got = "refused: " + string(e.Code)
				}
				if want := map[string]string{"t2": "refused: duplicate_task", "t3": "failed (conflict)"}[tx.ID]; got != cmp.Or(want, "done") {
					w.Errorf("%s: got %s, %v, want %s", tx.ID, got, err, cmp.Or(want, "done"))
				}
			})
			time.Sleep(time.Millisecond) // So that they come in this order, and all but the first share a batch.
		}
		done.Wait()
		w.wantRows(usersTitle, "u0|Zed|1", "u1|Ann|1", "u4|Dee|1")
	})
}

// Law AtomicTransactions: a repeated transaction gets its old sequence. Another one with the same
// ids is refused.
func TestReplays(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		q := w.start()
		two := insert("t1", "u1", "Ann")
		two.Tasks = append(two.Tasks, insert("t1b", "u2", "Bob").Tasks...)
		first := w.enqueue(q, two, insert("t2", "u3", "Cy"))
		for _, q := range []*sheets.Queue{q, w.process()} {
			again := w.enqueue(q, two)
			if again[0].Sequence != first[0].Sequence {
				w.Errorf("sequence of a replay: got %d, want %d", again[0].Sequence, first[0].Sequence)
			}
			refusals := []struct {
				name string
				tx   sheets.Transaction
				code sheets.Code
			}{
				{"other payload", insert("t2", "u3", "Dee"), sheets.CodeDuplicateTask},
				{"task id in another transaction", sheets.Transaction{ID: "t9", Tasks: two.Tasks[:1]}, sheets.CodeDuplicateTask},
				{"fewer tasks", sheets.Transaction{ID: "t1", Tasks: two.Tasks[:1]}, sheets.CodeDuplicateTransaction},
				{"more tasks", sheets.Transaction{ID: "t2", Tasks: append(insert("t2", "u3", "Cy").Tasks, insert("x", "u9", "X").Tasks...)}, sheets.CodeDuplicateTransaction},
				{"other order", sheets.Transaction{ID: "t1", Tasks: []sheets.Task{two.Tasks[1], two.Tasks[0]}}, sheets.CodeDuplicateTask},
			}
			for _, tt := range refusals {
				_, err := q.EnqueueTasks(w.Context(), []sheets.Transaction{insert("new", "u8", "N"), tt.tx}, sheets.EnqueueOptions{})
				if e := w.wantCode(err, tt.code); e.Transaction != tt.tx.ID {
					w.Errorf("%s: error names %q, want %q", tt.name, e.Transaction, tt.tx.ID)
				}
			}
		}
		w.wantColumn(colTransaction, "t1", "t1", "t2") // All or nothing: "new" was never written.
		w.processAll(q)
		done := w.enqueue(q, two)
		if done[0].Verdict.Status != sheets.StatusDone || done[0].Sequence != first[0].Sequence {
			w.Errorf("replay of a done transaction: got %+v, want done", done[0])
		}
		w.wantRows(usersTitle, "u1|Ann|1", "u2|Bob|1", "u3|Cy|1")
	})
}

func TestEnqueueRefusesUnknownTablesAndDependencies(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		other := insert("t1", "u1", "Ann")
		other.Tasks[0].Sheet = "Nothing"
		_, err := q.EnqueueTasks(w.Context(), []sheets.Transaction{other}, sheets.EnqueueOptions{})
		if e := w.wantCode(err, sheets.CodeSheetNotFound); e.Sheet != "Nothing" || e.Task != "t1-1" {
			w.Errorf("error: got %v, want it to name the sheet and the task", e)
		}
		depends := insert("t1", "u1", "Ann")
		depends.DependsOn = "t0"
		_, err = q.EnqueueTasks(w.Context(), []sheets.Transaction{depends}, sheets.EnqueueOptions{})
		w.wantCode(err, sheets.CodeDependencyFailed)
		w.wantColumn(colTransaction)
		_, err = q.Submit(w.Context(), sheets.Transaction{ID: "t"})
		w.wantCode(err, sheets.CodeInvalidTask)
	})
}

// Law OrderAndProgress: a failed transaction holds no other one back. Those that needed its effect
// fail themselves.
func TestFailedTransactionsBlockNobody(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		q := w.start()
		w.enqueue(q, insert("t0", "u0", "Zed"))
		w.processAll(q)
		dependent := insert("t4", "u4", "Dee")
		dependent.DependsOn = "t1"
		fine := insert("t5", "u5", "Eve")
		fine.DependsOn = "t0"
		w.enqueue(q, insert("t1", "u0", "again"), insert("t2", "u2", "Bob"), update("t3", "u1", "Ann", 1), dependent, fine)
		w.processAll(q)
		w.wantColumn(colStatus, "done", "failed", "done", "failed", "failed", "done")
		w.wantColumn(colCode, "", "conflict", "", "conflict", "dependency_failed", "")
		w.wantRows(usersTitle, "u0|Zed|1", "u2|Bob|1", "u5|Eve|1")
		// A failed transaction is not run again, although the row that it clashed with is gone.
		late := insert("t7", "u7", "Fay") // What it depends on failed in an earlier pass.
		late.DependsOn = "t1"
		w.enqueue(q, remove("t6", "u0", "Zed", 1), late)
		w.processAll(q)
		w.processAll(w.process())
		w.wantRows(usersTitle, "u2|Bob|1", "u5|Eve|1")
		w.wantColumn(colCode, "", "conflict", "", "conflict", "dependency_failed", "", "", "dependency_failed")
	})
}

// Law AtomicTransactions: all tasks of a transaction are applied, or none. A task at another
// version than expected fails.
func TestGroupsAreAppliedWholeOrNotAtAll(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		q := w.start()
		cross := sheets.Transaction{ID: "t1", Tasks: []sheets.Task{
			sheets.Insert("a", "Users", "id", sheets.Row{"id": "u1", "name": "Ann", "_version": 1}),
			sheets.Insert("b", "Orders", "id", sheets.Row{"id": 7, "total": 0, "_version": 1}),
		}}
		stale := sheets.Transaction{ID: "t2", Tasks: []sheets.Task{
			sheets.Insert("c", "Users", "id", sheets.Row{"id": "u2", "name": "Bob", "_version": 1}),
			sheets.Update("d", "Orders", "id", 2, sheets.Row{"id": 7, "total": 5, "_version": 3}),
		}}
		fits := sheets.Transaction{ID: "t3", Tasks: []sheets.Task{
			sheets.Update("e", "Orders", "id", 1, sheets.Row{"id": "7", "total": 5.5, "_version": 2}),
			sheets.Delete("f", "Users", "id", 1, sheets.Row{"id": "u1", "name": "Ann", "_version": 1}),
			sheets.Insert("g", "Users", "id", sheets.Row{"id": "u1", "name": "Ann II", "_version": 1}),
		}}
		w.enqueue(q, cross, stale, fits)
		w.processAll(q)
		w.wantColumn(colStatus, "done", "done", "failed", "failed", "done", "done", "done")
		w.wantRows(usersTitle, "u1|Ann II|1")
		w.wantRows(w.canonical("Orders"), "7|5.5|2")
	})
}

// Law ManualEdits: people may add columns, move them, and insert rows. What makes a table unsafe
// fails its transactions.
func TestTablesThatPeopleChanged(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		edit func(*sheetstest.TabEditor)
		code string
		want []string
	}{
		{"an extra column is kept", func(e *sheetstest.TabEditor) { e.Set(0, 3, "note"); e.Set(1, 3, "keep") }, "", []string{"u1|Anna|2|keep"}},
		{"columns in another order", func(e *sheetstest.TabEditor) {
			e.SetRow(0, 0, "name", "id", "_version")
			e.SetRow(1, 0, "Ann", "u1", 1)
		}, "", []string{"Anna|u1|2"}},
		{"a blank row between", func(e *sheetstest.TabEditor) { e.InsertRows(1, 1) }, "", []string{"", "u1|Anna|2"}},
		{"the key twice", func(e *sheetstest.TabEditor) { e.SetRow(2, 0, "u1", "Other", 1) }, "schema_drift", []string{"u1|Ann|1", "u1|Other|1"}},
		{"a header twice", func(e *sheetstest.TabEditor) { e.Set(0, 3, "name") }, "schema_drift", []string{"u1|Ann|1"}},
		{"no version column", func(e *sheetstest.TabEditor) { e.Set(0, 2, "v") }, "schema_drift", []string{"u1|Ann|1"}},
		{"no key column", func(e *sheetstest.TabEditor) { e.Set(0, 0, "key") }, "schema_drift", []string{"u1|Ann|1"}},
		{"a field's column is gone", func(e *sheetstest.TabEditor) { e.Set(0, 1, nil) }, "schema_drift", []string{"u1|Ann|1"}},
		{"the version is text", func(e *sheetstest.TabEditor) { e.Set(1, 2, "one") }, "schema_drift", []string{"u1|Ann|one"}},
		{"the row is gone", func(e *sheetstest.TabEditor) { e.DeleteRows(1, 1) }, "conflict", nil},
		{"another key", func(e *sheetstest.TabEditor) { e.Set(1, 0, "u9") }, "conflict", []string{"u9|Ann|1"}},
		{"all rows are gone from the grid", func(e *sheetstest.TabEditor) { e.DeleteRows(1, 2) }, "conflict", nil},
		{"another version", func(e *sheetstest.TabEditor) { e.Set(1, 2, 5) }, "conflict", []string{"u1|Ann|5"}},
	}
	for _, tt := range tests {
		subtest(t, tt.name, each, func(w world) {
			q := w.start()
			w.enqueue(q, insert("t1", "u1", "Ann"))
			w.processAll(q)
			w.unfreeze(usersTitle)
			w.edit(func(e *sheetstest.Editor) { tt.edit(e.Tab(usersTitle)) })
			w.enqueue(q, update("t2", "u1", "Anna", 1))
			w.processAll(q)
			w.wantColumn(colCode, "", tt.code)
			w.wantRows(usersTitle, tt.want...)
		})
	}
}

// Law ManualEdits: a process that remembers where a key was finds out that it stands elsewhere.
func TestTablesThatPeopleSorted(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.enqueue(q, people("a", "b", "c", "d", "e")...)
		w.processAll(q)
		w.edit(func(e *sheetstest.Editor) {
			tab := e.Tab(usersTitle)
			tab.SetRow(1, 0, "d", "D", 1)
			tab.SetRow(4, 0, "a", "A", 1)
		})
		w.enqueue(q, update("t6", "a", "Ann", 1), remove("t7", "b", "B", 1))
		w.processAll(q)
		w.wantRows(usersTitle, "d|D|1", "c|C|1", "a|Ann|2", "e|E|1")
	})
}

// Law ManualEdits: new rows never overwrite what people wrote below a table or the queue.
func TestInsertsPushDownWhatPeopleWrote(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		q := w.start()
		w.enqueue(q, insert("t1", "u1", "Ann"))
		w.processAll(q)
		w.edit(func(e *sheetstest.Editor) {
			e.Tab(usersTitle).Set(2, 1, "a remark")
			e.Tab(queueTitle).Set(2, 20, "another")
		})
		w.enqueue(q, insert("t2", "u2", "Bob"), insert("t3", "u3", "Cy"))
		w.processAll(q)
		w.wantRows(usersTitle, "u1|Ann|1", "u2|Bob|1", "u3|Cy|1", "|a remark")
		w.wantColumn(colStatus, "done", "done", "done", "")
	})
}

func TestValuesComeBackAsWritten(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		q := w.start()
		values := []any{
			"=1+1", "+1", "-1", "@x", "'quoted", "007", "1-2", "2024-01-01", "TRUE", " lead", "1e5", "line\nbreak", "日本😀",
			0.0, -0.5, 1e-7, 1e21, 9007199254740991.0, true, false, nil, "#REF!",
		}
		for i, v := range values {
			tx := sheets.Transaction{ID: fmt.Sprint("t", i), Tasks: []sheets.Task{
				sheets.Insert(fmt.Sprint("i", i), "Users", "id", sheets.Row{"id": fmt.Sprint("=k", i), "name": v, "_version": 1}),
			}}
			w.enqueue(q, tx)
		}
		w.processAll(q)
		quiet()
		rows, err := q.ReadCanonical(w.Context(), "Users")
		assert.Must(w, err)
		if len(rows) != len(values) {
			w.Fatalf("rows: got %d, want %d", len(rows), len(values))
		}
		for i, row := range rows {
			if row["name"] != values[i] || row["id"] != fmt.Sprint("=k", i) {
				w.Errorf("got %#v, want %#v", row, values[i])
			}
		}
	})
}

func TestProcessIsBounded(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.enqueue(q, insert("t1", "u1", "a"), insert("t2", "u2", "b"), insert("t3", "u3", "c"), insert("t4", "u4", "d"))
		p, err := q.ProcessTaskQueueBulk(w.Context(), sheets.ProcessOptions{MaxTransactions: 2})
		assert.Must(w, err)
		w.wantColumn(colStatus, "done", "done", "pending", "pending")
		why, _ := errors.AsType[*sheets.WaitingError](p.Waiting["t3"])
		behind, _ := errors.AsType[*sheets.WaitingError](p.Waiting["t4"])
		if why == nil || why.Why != sheets.WaitingBudget || behind == nil || behind.Behind != "t3" {
			w.Errorf("waiting: got %v, want t3 for the budget and t4 behind t3", p.Waiting)
		}
		// Law OrderAndProgress: maxRuntime is checked before each transaction.
		w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Delay: 4 * time.Second} })
		p, err = q.ProcessTaskQueue(w.Context(), sheets.ProcessOptions{MaxRuntime: 10 * time.Second})
		assert.Must(w, err)
		w.wantColumn(colStatus, "done", "done", "done", "pending")
		w.wantColumn(colAttempts, "1", "1", "1", "0")
		if p.Done != 1 {
			w.Errorf("progress: got %+v, want 1 done", p)
		}
	})
}

// Law OrderAndProgress: a batch writes sheets in byte order of their names, so that the same
// history always makes the same requests.
func TestSheetsAreWrittenInOrder(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		ids := map[string]string{}
		for _, tab := range w.server.Tabs(w.id) {
			ids[tab.Title] = fmt.Sprintf(`"sheetId":%d`, tab.SheetId)
		}
		users, orders := ids[usersTitle], ids[w.canonical("Orders")]
		w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
			body := string(c.Body)
			if i, j := strings.Index(body, orders), strings.Index(body, users); i >= 0 && j >= 0 && j < i {
				t.Errorf("Users is written before Orders")
			}
			return sheetstest.Fault{}
		})
		for i := range 12 {
			key := fmt.Sprint("k", i)
			tx := insert("t"+key, key, "x")
			tx.Tasks = append(tx.Tasks, sheets.Insert("o"+key, "Orders", "id", sheets.Row{"id": key, "_version": 1}))
			w.enqueue(q, tx)
			w.processAll(q)
		}
		w.wantColumn(colStatus, slices.Repeat([]string{"done"}, 24)...)
	})
}

// One request carries the transactions of many callers, so by default it must not be sent with the credentials of one.
func TestABatchGetsACallersContextValuesOnlyIfAskedTo(t *testing.T) {
	t.Parallel()
	type tenant struct{}

	for want, values := range map[any]func([]context.Context) context.Context{nil: nil, "acme": ferry.FirstCaller} {
		t.Run(fmt.Sprint(want), func(t *testing.T) {
			one(t, func(w world) {
				var seen []any
				q := w.process(unpaced, func(c *sheets.Config) {
					c.Ferry.Values = values
					c.Ferry.Observer.BatchStarted = func(ctx context.Context, _ ferry.Batch) context.Context {
						seen = append(seen, ctx.Value(tenant{}))
						return ctx
					}
				})
				assert.Must(w, q.Initialize(w.Context()))

				_, err := q.Submit(context.WithValue(w.Context(), tenant{}, "acme"), insert("t1", "u1", "Ann"))

				assert.Must(w, err)
				assert.EqualSlices(w, seen, []any{want})
			})
		})
	}
}

// A projection may outlive its batch. When it then retries and fails, later batches still get their turn.
func TestAnAbandonedProjectionKeepsNoTurn(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.process(unpaced, func(c *sheets.Config) { c.Ferry.StallAfter = time.Second })
		assert.Must(w, q.Initialize(w.Context()))
		var committed atomic.Bool
		w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
			if committed.Load() {
				return sheetstest.Fault{Delay: 10 * time.Second, Kind: sheetstest.Forbidden}
			}
			committed.Store(c.Write)
			return sheetstest.Fault{}
		})
		ctx, cancel := context.WithTimeout(w.Context(), 3*time.Second)
		defer cancel()
		out, err := q.Submit(ctx, insert("t1", "u1", "Ann"))
		assert.Must(w, err)
		if !errors.Is(out.Err, projected.ErrStillProjecting) {
			w.Fatalf("got %v (%v), want an answer before the projection ends", out.Status, out.Err)
		}
		quiet()
		w.server.SetFaults(nil)
		_, err = q.Submit(w.Context(), insert("t2", "u2", "Bob"))
		assert.Must(w, err)
		w.wantRows(usersTitle, "u1|Ann|1", "u2|Bob|1")
	})
}
