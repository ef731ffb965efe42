package sheets_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// wantFinding checks that a new process has a finding with all of texts.
func (w world) wantFinding(texts ...string) {
	w.Helper()
	findings, err := w.process().Examine(w.Context())
	assert.Must(w, err)
	matches := func(f sheets.Finding) bool {
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(f.String(), text) })
	}
	if !slices.ContainsFunc(findings, matches) {
		w.Errorf("got %q, want a finding with %q", findings, texts)
	}
}

// processFunc is one of the two ways to run the queue.
type processFunc func(*sheets.Queue, context.Context, sheets.ProcessOptions) (sheets.Progress, error)

var inBulk, singly processFunc = (*sheets.Queue).ProcessTaskQueueBulk, (*sheets.Queue).ProcessTaskQueue

// processUntilPoison runs the queue in a new process, which dies before it sends a write with "poison".
func (w world) processUntilPoison(process processFunc) (died bool) {
	ctx, kill := withCancel(w)
	defer kill()
	w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
		if bytes.Contains(c.Body, []byte("poison")) && !bytes.Contains(c.Body, []byte("retry_limit_exceeded")) {
			return sheetstest.Fault{Kind: sheetstest.HangUnapplied, Before: kill}
		}
		return sheetstest.Fault{}
	})
	defer w.server.SetFaults(nil)

	_, _ = process(w.process(), ctx, sheets.ProcessOptions{})
	return ctx.Err() != nil
}

// The remedy that Examine gives finds a transaction that kills every processor, wherever it is in
// its batch.
func TestDelaysFailNoTransaction_ATransactionThatKillsItsProcessorIsFound(t *testing.T) {
	t.Parallel()
	for _, at := range []int{0, 1, 6} {
		subtest(t, fmt.Sprint(at), one, func(w world) {
			txs := slices.Insert(people("a", "b", "c", "d", "e", "f"), at, insert("bad", "x", "poison"))
			w.enqueue(w.start(), txs...)
			for range 6 {
				quiet()
				if !w.processUntilPoison(inBulk) {
					w.Fatal("the process has survived")
				}
			}
			w.wantFinding("6 behind it", "one transaction at a time")

			w.processUntilPoison(singly)
			w.wantFinding(`transaction "bad" has been open`)
			assert.Must(w, w.process().Discard(w.Context(), "bad"))
			w.processAll(w.process())
			w.wantColumn(colCode, slices.Insert(make([]string, 6), at, "discarded")...)
			w.wantColumn(colStatus, slices.Insert(slices.Repeat([]string{"done"}, 6), at, "failed")...)
		})
	}
}

// A short run every ten minutes finds only overdue transactions, and applies them in one write.
func TestDelaysFailNoTransaction_ATimedProcessorAppliesEverything(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.server.SetFaults(func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Delay: time.Second} })
		for i := range 18 {
			w.enqueue(q, people(fmt.Sprint(i))...)
			quiet()

			w.server.ResetStats()
			progress, err := inBulk(w.process(), w.Context(), sheets.ProcessOptions{MaxRuntime: 5 * time.Second})
			assert.Must(w, err)
			if writes := w.server.Stats()[sheetstest.OpBatchUpdate].Calls; progress.Done != 1 || writes != 1 {
				w.Fatalf("run %d: got %+v after %d writes, want one done by one write", i, progress, writes)
			}
		}
	})
}

// Two hours in which only some requests fail cost no attempt.
func TestDelaysFailNoTransaction_APartialOutageUsesNoAttempt(t *testing.T) {
	t.Parallel()
	for _, o := range outages {
		subtest(t, o.name, one, func(w world) {
			w.enqueue(w.start(), people("a", "b")...)
			for range 6 {
				time.Sleep(20 * time.Minute)
				if progress, err := inBulk(w.processIn(o), w.Context(), sheets.ProcessOptions{}); err == nil {
					w.Errorf("got %+v, want the error of the outage", progress)
				}
			}
			w.wantColumn(colAttempts, "0", "0")
			w.wantFinding(`transaction "t-a" has been open`)

			w.processAll(w.process())
			w.wantColumn(colStatus, "done", "done")
		})
	}
}

// Neither many quick restarts, nor an outage, nor a full spreadsheet fails a transaction.
func TestDelaysFailNoTransaction_WhateverTheirCause(t *testing.T) {
	t.Parallel()
	subtest(t, "restarts", one, func(w world) {
		w.enqueue(w.start(), insert("t", "x", "poison"))
		quiet()
		for range 10 {
			w.processUntilPoison(inBulk)
		}
		w.processAll(w.process())
		w.wantColumn(colStatus, "done")
	})
	subtest(t, "outage", one, func(w world) {
		w.enqueue(w.start(), people("a")...)
		w.failIf(sheetstest.Unavailable, func(c sheetstest.Call) bool { return c.Write })
		for range 6 {
			quiet()
			_, _ = w.process().ProcessTaskQueueBulk(w.Context(), sheets.ProcessOptions{})
		}
		w.server.SetFaults(nil)
		w.processAll(w.process())
		w.wantColumn(colStatus, "done")
	})
	subtest(t, "full", one, func(w world) {
		q := w.start()
		var many sheets.Transaction
		for i := range 50 {
			many.ID, many.Tasks = "many", append(many.Tasks, people(fmt.Sprint(i))[0].Tasks...)
		}
		w.enqueue(q, many)
		w.grow(int64(10_000_000 - w.status(w.process()).Cells))
		for range 6 {
			quiet()
			_, err := w.process().ProcessTaskQueueBulk(w.Context(), sheets.ProcessOptions{})
			w.wantCode(err, sheets.CodeTooLarge)
		}
	})
}

// Whatever blocks the queue is named, and can be removed.
func TestDelaysFailNoTransaction_TheHeadIsNamedAndCanBeDiscarded(t *testing.T) {
	t.Parallel()
	tests := map[string]func(w world){
		"no process has finished it": func(w world) { w.processUntilPoison(inBulk) },
		"marked it as processing":    func(w world) { w.markProcessing(1) },
		"incomplete: 1 of 2 rows": func(w world) {
			w.edit(func(e *sheetstest.Editor) { e.Tab(queueTitle).Set(1, colSize, 2) })
		},
		"attempt 1 failed: the service refused its batch": func(w world) {
			w.failIf(sheetstest.Internal, func(c sheetstest.Call) bool {
				return bytes.Contains(c.Body, []byte("poison")) && bytes.Contains(c.Body, []byte(`"done"`))
			})
			w.processAll(w.process())
		},
	}
	for cause, block := range tests {
		subtest(t, cause, one, func(w world) {
			q := w.start()
			w.enqueue(q, insert("bad", "x", "poison"), insert("next", "a", "A"))
			w.wantFindings(q)
			block(w)
			quiet()

			w.wantFinding(`transaction "bad" has been open`, "1 behind it", cause, "sheetsq discard")
			assert.Must(w, w.process().Discard(w.Context(), "bad"))
			w.processAll(q)
			w.wantRows(usersTitle, "a|A|1")
			w.wantColumn(colCode, "discarded", "")
			w.wantFindings(q)
		})
	}
}

// A transaction is either discarded or applied, and one that other software is applying is left alone.
func TestDelaysFailNoTransaction_DiscardNeverUndoesAnApply(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q, other := w.start(), w.process()
		w.enqueue(q, people("a")...)
		w.beforeWrite(sheetstest.None, func() { w.processAll(other) })
		w.wantError(q.Discard(w.Context(), "t-a"), sheets.CodeInvalidTask, "it has been applied")

		w.enqueue(q, people("b")...)
		w.beforeWrite(sheetstest.None, func() { assert.Must(w, other.Discard(w.Context(), "t-b")) })
		w.processAll(q)

		w.enqueue(q, people("c")...)
		w.markProcessing(3)
		w.wantError(q.Discard(w.Context(), "t-c"), sheets.CodeInvalidTask, "other software is applying it")
		w.wantRows(usersTitle, "a|A|1")
		w.wantColumn(colStatus, "done", "failed", "processing")
	})
}

func TestAPassThatCannotRecordAnAttemptFails(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.enqueue(w.start(), insert("bad", "x", "poison"))
		w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
			if c.Write && bytes.Contains(c.Body, []byte("poison")) {
				return sheetstest.Fault{Kind: sheetstest.Internal}
			}
			return sheetstest.Fault{}
		})

		if progress, err := inBulk(w.process(), w.Context(), sheets.ProcessOptions{}); err == nil {
			w.Errorf("got %+v, want the error of the writes", progress)
		}

		w.server.SetFaults(nil)
		w.processAll(w.process())
		w.wantColumn(colStatus, "done")
	})
}
