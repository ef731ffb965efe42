package sheets_test

import (
	"cmp"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

// A broken fence stops the queue. RepairFence lets it go on, and nothing is lost.
func TestABrokenFenceStopsTheQueueUntilItIsRepaired(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		edit func(w world)
		code sheets.Code
	}{
		{"sheet deleted", func(w world) { w.edit(func(e *sheetstest.Editor) { e.Tab(fenceTitle).Delete() }) }, sheets.CodeFenceBroken},
		{"row cleared", func(w world) {
			w.edit(func(e *sheetstest.Editor) { e.Tab(fenceTitle).SetRow(1, 0, make([]any, 26)...) })
		}, sheets.CodeFenceBroken},
		{"number edited", func(w world) { w.edit(func(e *sheetstest.Editor) { e.Tab(fenceTitle).Set(1, 0, 2) }) }, sheets.CodeFenceBroken},
		{"row put back", func(w world) {
			old := w.server.Rows(w.id, fenceTitle)[1]
			w.enqueue(w.process(), insert("tx", "ux", "x"))
			w.edit(func(e *sheetstest.Editor) { e.Tab(fenceTitle).SetRow(1, 0, old...) })
		}, sheets.CodeFenceRewound},
		{"row and mirror put back", func(w world) {
			row, meta := w.server.Rows(w.id, fenceTitle)[1], w.server.Rows(w.id, metaTitle)
			w.enqueue(w.process(), insert("tx", "ux", "x"))
			w.edit(func(e *sheetstest.Editor) {
				e.Tab(fenceTitle).SetRow(1, 0, row...)
				for i, cells := range meta {
					e.Tab(metaTitle).SetRow(i, 0, cells...)
				}
			})
		}, sheets.CodeFenceBroken},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			one(t, func(w world) {
				q := w.start()
				w.enqueue(q, insert("t1", "u1", "Ann"))
				tt.edit(w)
				quiet()
				other := w.process()
				_, err := other.EnqueueTasks(w.Context(), []sheets.Transaction{insert("t2", "u2", "Bob")}, sheets.EnqueueOptions{})
				w.wantCode(err, tt.code)
				before := len(w.queueRows(0))
				assert.Must(w, other.RepairFence(w.Context()))
				quiet()
				w.enqueue(q, insert("t2", "u2", "Bob"))
				w.processAll(other)
				if got := len(w.queueRows(0)); got != before+1 {
					t.Errorf("rows of the queue: got %d, want %d", got, before+1)
				}
				sequences := map[string]bool{}
				for i, sequence := range w.queueRows(colSequence) {
					if sequences[sequence] {
						t.Errorf("sequence %s was given twice", sequence)
					}
					sequences[sequence] = true
					if status := w.queueRows(colStatus)[i]; status != "done" {
						t.Errorf("row %d: got %s, want done", i, status)
					}
				}
				assert.Must(w, other.Initialize(w.Context())) // It finds everything else in place.
			})
		})
	}
}

// When the spreadsheet shows an older commit than a process has seen, the process first waits,
// because the read may be stale. If that lasts, the fence was rewound.
func TestStaleReadsAreWaitedOutAndARewindIsNot(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.enqueue(q, insert("t1", "u1", "Ann"))
		quiet()
		until := time.Now().Add(40 * time.Second)
		w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
			if !c.Write && time.Now().Before(until) {
				return sheetstest.Fault{Stale: 1}
			}
			return sheetstest.Fault{}
		})
		w.processAll(q)
		w.wantColumn(colStatus, "done")
		quiet()
		w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Stale: 1} })
		_, err := q.ProcessTaskQueue(w.Context(), sheets.ProcessOptions{})
		w.wantCode(err, sheets.CodeFenceRewound)
	})
}

// A table was set up a moment ago, and two reads in a row do not show it yet. That is no reason for a task
// to fail.
func TestATableThatAStaleReadLacksIsNotGone(t *testing.T) {
	t.Parallel()
	for first, met := 1, true; met; first++ {
		one(t, func(w world) {
			assert.Must(w, w.process(func(c *sheets.Config) { c.Tables = nil }).Initialize(w.Context()))
			reads, commits := 0, 0 // Commits since there was no table.
			w.server.SetFaults(func(c sheetstest.Call) (f sheetstest.Fault) {
				if c.Write {
					commits++
				}
				return f
			})
			w.enqueue(w.start(), insert("t1", "u1", "Ann"))
			w.server.SetFaults(func(c sheetstest.Call) (f sheetstest.Fault) {
				if c.Write {
					commits++
				} else if reads++; reads == first || reads == first+1 {
					f.Stale = commits
				}
				return f
			})
			q := w.process()
			w.processAll(q) // This may not see the task yet.
			met = reads > first
			w.processAll(q)
			w.wantColumn(colStatus, "done")
			w.wantRows(usersTitle, "u1|Ann|1")
		})
	}
}

func TestACopyIsRefusedUntilItIsRepaired(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		w.enqueue(w.start(), insert("t1", "u1", "Ann"))
		id, err := w.server.Copy(w.id)
		assert.Must(w, err)
		original := w
		w.id = id
		quiet()
		q := w.process()
		_, err = q.ProcessTaskQueue(w.Context(), sheets.ProcessOptions{})
		w.wantCode(err, sheets.CodeFenceBroken)
		assert.Must(w, q.RepairFence(w.Context()))
		w.processAll(q)
		w.wantColumn(colStatus, "done")
		original.wantColumn(colStatus, "pending")
	})
}

func TestAForeignSheetIsNamed(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.start()
		w.edit(func(e *sheetstest.Editor) {
			e.Tab(fenceTitle).Rename("old fence")
			e.AddTab(fenceTitle)
		})
		q := w.process()
		e := w.wantCode(q.RepairFence(w.Context()), sheets.CodeSystemSheetNameCollision)
		if e.Sheet != fenceTitle {
			t.Errorf("sheet: got %q, want %q", e.Sheet, fenceTitle)
		}
	})
}

// An edit between the read and the write of a batch is noticed and counted, and the queue goes on.
func TestEditsInsideTheWindowAreDetected(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		edit func(*sheetstest.TabEditor)
	}{
		{"a row inserted above", func(e *sheetstest.TabEditor) { e.InsertRows(1, 1) }},
		{"a row deleted above", func(e *sheetstest.TabEditor) { e.DeleteRows(1, 1) }},
		{"rows swapped", func(e *sheetstest.TabEditor) { e.InsertRows(2, 1); e.DeleteRows(1, 1) }},
	}
	for _, tt := range tests {
		subtest(t, tt.name, each, func(w world) {
			q := w.start()
			w.enqueue(q, insert("t1", "u1", "a"), insert("t2", "u2", "b"), insert("t3", "u3", "c"))
			w.processAll(q)
			w.enqueue(q, insert("t4", "u4", "d"))
			w.server.Inject(sheetstest.OpBatchUpdate, 1, sheetstest.Fault{Before: func() {
				assert.Must(w, w.server.Edit(w.id, func(e *sheetstest.Editor) { tt.edit(e.Tab(queueTitle)) }))
			}})
			_, _ = q.ProcessTaskQueueBulk(w.Context(), sheets.ProcessOptions{})
			quiet()
			other := w.process()
			w.processAll(other)
			status := w.status(other)
			if status.Tampered+status.Holes == 0 {
				w.Errorf("the edit was not counted: %+v", status)
			}
			w.enqueue(other, insert("t9", "u9", "z"))
			p := w.processAll(other)
			if p.Done != 1 {
				w.Errorf("the next transaction: got %+v, want done", p)
			}
		})
	}
}

// Rows that a person moves while no batch is under way are found again, whether or not the last
// commit wrote them.
func TestRowsThatMoveBetweenBatchesAreFound(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		q := w.start()
		w.enqueue(q, insert("t1", "u1", "a"), insert("t2", "u2", "b"))
		w.processAll(q)
		w.enqueue(q, insert("t3", "u3", "c"), insert("t4", "u4", "d"))
		assert.Must(w, q.SyncProjection(w.Context(), "Users")) // A commit that writes no row of the queue.
		w.edit(func(e *sheetstest.Editor) {
			e.Tab(queueTitle).DeleteRows(1, 1)
			e.Tab(queueTitle).Set(4, 20, "a remark")
		})
		quiet()
		if p := w.processAll(q); p.Done != 2 {
			w.Errorf("got %+v, want 2 done", p)
		}
		w.wantColumn(colStatus, "done", "done", "done", "")
		w.wantRows(usersTitle, "u1|a|1", "u2|b|1", "u3|c|1", "u4|d|1")
	})
}

// If the service applies two racing commits, no caller is told that its write failed, every
// process stops, and Examine names the cause.
func TestDoubleCommitsAreDetected_TheQueueStops(t *testing.T) {
	t.Parallel()
	for _, kind := range []sheetstest.Kind{sheetstest.None, sheetstest.CutAnswer} {
		for write := 1; write <= 2; write++ { // The append races, or the apply.
			subtest(t, fmt.Sprint(kind, write), one, func(w world) {
				w = newWorld(w.tb, sheetstest.Options{TB: w, RacingIDs: true})
				defer w.close()
				a, b := w.start(), w.process()
				w.shown(a, people("a", "b")...)
				w.server.Inject(sheetstest.OpBatchUpdate, write, sheetstest.Fault{Kind: kind, Before: func() { w.enqueue(b, update("tb", "b", "Bea", 1)) }})
				out, err := a.Submit(w.Context(), update("ta", "a", "Ann", 1))
				if out.Result.Verdict.Final() || failure.IsNotWritten(err) {
					w.Errorf("got %+v, %v, want no verdict", out, err)
				}
				w.wantError(cmp.Or(err, out.Err), sheets.CodeFenceBroken, "two racing commits")
				for _, q := range []*sheets.Queue{b, a, w.process()} {
					_, err := q.ProcessTaskQueueBulk(w.Context(), sheets.ProcessOptions{})
					w.wantError(err, sheets.CodeFenceBroken, "two racing commits")
				}
				if findings, err := b.Examine(w.Context()); err != nil || !strings.Contains(fmt.Sprint(findings), "two racing commits") {
					w.Errorf("got %v, %v, want the double commit", findings, err)
				}
				assert.Must(w, b.RepairFence(w.Context()))
				w.enqueue(a, update("ta", "a", "Ann", 1), update("tb", "b", "Bea", 1))
				w.processAll(a)
				w.wantRows(usersTitle, "a|Ann|2", "b|Bea|2")
			})
		}
	}
}

// Two processes increment a counter each until the service lets their commits race.
func TestDoubleCommitsAreDetected_NoVerdictIsWrongAfterARace(t *testing.T) {
	t.Parallel()
	for seed := range 20 {
		one(t, func(w world) {
			w = newWorld(w.tb, sheetstest.Options{TB: w, RacingIDs: true})
			defer w.close()
			w.shown(w.start(), people("a", "b")...)
			w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
				return sheetstest.Fault{Delay: time.Duration(300+(c.N+seed)*(73+seed)%400) * time.Millisecond}
			})
			var all sync.WaitGroup
			for i, key := range []string{"a", "b"} {
				q := w.process()
				all.Go(func() {
					time.Sleep(time.Duration(i*seed) * 300 * time.Millisecond)
					for version := 1.0; version < 30; version++ {
						out, err := q.Submit(w.Context(), update(fmt.Sprint(key, version), key, "x", version))
						stored := w.server.Rows(w.id, usersTitle)[1+i][2]
						if done := out.Result.Verdict.Status == sheets.StatusDone; !done || stored != version+1 {
							if out.Result.Verdict.Final() || failure.IsNotWritten(err) && stored != version {
								w.Errorf("seed %d: update of version %v: got %+v, %v, and version %v is stored", seed, version, out, err, stored)
							}
							return
						}
					}
				})
			}
			all.Wait()
		})
	}
}

func TestInitializeTestsTheFenceOnce(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.start()
		w.server.ResetStats()
		w.start()
		assert.Equal(w, w.server.Stats()[sheetstest.OpBatchUpdate].Calls, 0)
		w = newWorld(w.tb, sheetstest.Options{TB: w, Profile: sheetstest.P3})
		defer w.close()
		for range 2 {
			w.wantError(w.process().Initialize(w.Context()), sheets.CodeConfiguration, "accepts a metadata ID that is in use")
		}
	})
}
