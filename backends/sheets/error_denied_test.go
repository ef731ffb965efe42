package sheets_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// job is an operation that has something to do whenever it is called.
type job struct {
	name    string
	prepare func(w *world, n int) // before call n, by another process
	call    func(w world, q *sheets.Queue, n int) error
	without int // how many of its last requests it can do without
}

// denied calls an operation again and again. The service denies the first request of the first call,
// the second one of the next call, and so on. Each time the caller has to learn of it, and nothing
// more may be sent.
func (w world) denied(jobs ...job) {
	w.Helper()
	for _, j := range jobs {
		for nth, all := 0, 1; nth <= all; nth++ { // At first nothing is denied, to count the requests.
			if j.prepare != nil {
				j.prepare(&w, nth)
			}
			quiet() // Nobody waits for what the call before has left half way.
			q, sent := w.process(), 0
			w.failIf(sheetstest.Forbidden, func(sheetstest.Call) bool {
				sent++
				return sent == nth
			})
			err := j.call(w, q, nth)
			w.server.SetFaults(nil)
			if nth == 0 {
				assert.Must(w, err)
				all = sent - j.without
				continue
			}
			if e, ok := errors.AsType[*sheets.Error](err); !ok || e.Code != sheets.CodeConfiguration || sent != nth {
				w.Errorf("%s: request %d of %d was denied: got %v after %d requests, want %s at once", j.name, nth, all, err, sent, sheets.CodeConfiguration)
			}
		}
	}
}

func TestReadersSayWhatWasDenied(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.enqueue(w.start(), people("a")...)
		w.denied(
			job{name: "ReadCanonical", call: func(w world, q *sheets.Queue, _ int) error {
				_, err := q.ReadCanonical(w.Context(), "Users")
				return err
			}},
			job{name: "ReadSnapshot", call: func(w world, q *sheets.Queue, _ int) error {
				_, err := q.ReadSnapshot(w.Context(), "Users")
				return err
			}},
			job{name: "ReadPending", call: func(w world, q *sheets.Queue, _ int) error {
				_, err := q.ReadPending(w.Context(), "Users")
				return err
			}},
			job{name: "ReadTaskQueueStatus", call: func(w world, q *sheets.Queue, _ int) error {
				_, err := q.ReadTaskQueueStatus(w.Context())
				return err
			}},
			job{name: "Lookup", call: func(w world, q *sheets.Queue, _ int) error {
				_, err := q.Lookup(w.Context(), "t-a")
				return err
			}},
			job{name: "Tables", call: func(w world, q *sheets.Queue, _ int) error {
				_, err := q.Tables(w.Context())
				return err
			}},
			job{name: "Examine", call: func(w world, q *sheets.Queue, _ int) error {
				_, err := q.Examine(w.Context())
				return err
			}},
		)
	})
}

func TestWritersSayWhatWasDenied(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.start()
		one := func(n int) []sheets.Transaction { return people(fmt.Sprint("k", len(w.queueRows(0)), "-", n)) }
		w.denied(
			job{name: "EnqueueTasks", call: func(w world, q *sheets.Queue, n int) error {
				_, err := q.EnqueueTasks(w.Context(), one(n), sheets.EnqueueOptions{})
				return err
			}},
			job{name: "EnqueueTasks that processes", call: func(w world, q *sheets.Queue, n int) error {
				_, err := q.EnqueueTasks(w.Context(), one(n), sheets.EnqueueOptions{Process: true})
				return err
			}},
			// What it has stored it applies again.
			job{name: "Submit", without: 3, prepare: func(w *world, _ int) { w.processAll(w.process()) }, call: func(w world, q *sheets.Queue, n int) error {
				_, err := q.Submit(w.Context(), one(n)[0])
				return err
			}},
		)
	})
}

func TestPassesSayWhatWasDenied(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		helper := w.start()
		one := func(n int) []sheets.Transaction { return people(fmt.Sprint("k", len(w.queueRows(0)), "-", n)) }
		w.denied(
			job{name: "Resume", prepare: func(w *world, n int) { w.enqueue(helper, one(n)...) }, call: func(w world, q *sheets.Queue, _ int) error {
				_, err := q.Resume(w.Context())
				return err
			}},
			job{name: "ProcessTaskQueue after another kind of writer", prepare: func(w *world, n int) {
				quiet()
				w.processAll(helper) // What the denied call left would change the number of requests.
				w.enqueue(helper, one(n)...)
				w.edit(func(e *sheetstest.Editor) { e.Tab(queueTitle).Set(len(w.queueRows(0)), colStatus, "processing") })
			}, call: func(w world, q *sheets.Queue, _ int) error {
				_, err := q.ProcessTaskQueue(w.Context(), sheets.ProcessOptions{})
				return err
			}},
		)
	})
}

func TestRepairsSayWhatWasDenied(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		helper := w.start()
		failed := func(w *world, n int) {
			w.enqueue(helper, update(fmt.Sprint("f", n), "none", "x", 1))
			w.processAll(helper)
		}
		none := 0
		w.denied(
			job{name: "Reset", prepare: failed, call: func(w world, q *sheets.Queue, n int) error {
				return q.Reset(w.Context(), fmt.Sprint("f", n))
			}},
			job{name: "Discard", prepare: func(w *world, n int) { failed(w, 100+n) }, call: func(w world, q *sheets.Queue, n int) error {
				return q.Discard(w.Context(), fmt.Sprint("f", 100+n))
			}},
			job{name: "Cleanup", prepare: func(w *world, n int) { // One transaction to remove, and one to redact.
				none++
				failed(w, 1000+none)
				assert.Must(w, helper.Discard(w.Context(), fmt.Sprint("f", 1000+none)))
				time.Sleep(50 * time.Hour)
				none++
				failed(w, 1000+none)
				time.Sleep(2 * time.Hour)
			}, call: func(w world, q *sheets.Queue, _ int) error {
				_, err := q.Cleanup(w.Context(), sheets.CleanupOptions{MinRetention: 48 * time.Hour, RedactFailedAfter: time.Hour})
				return err
			}},
			job{name: "RepairFence", prepare: func(w *world, _ int) {
				w.edit(func(e *sheetstest.Editor) { e.Tab(fenceTitle).Set(1, 0, 1) })
			}, call: func(w world, q *sheets.Queue, _ int) error { return q.RepairFence(w.Context()) }},
		)
	})
}

func TestSyncsSayWhatWasDenied(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		helper := w.start()
		w.enqueue(helper, people("a")...)
		w.processAll(helper)
		resync := func(w world, q *sheets.Queue, _ int) error { return q.ResyncProjection(w.Context(), "Users") }
		w.denied(
			job{name: "ResyncProjection", call: resync},
			job{name: "ResyncProjection of a sheet that was deleted", call: resync, prepare: func(w *world, _ int) {
				if w.server.Rows(w.id, "Users") != nil {
					w.edit(func(e *sheetstest.Editor) { e.Tab("Users").Delete() })
				}
			}},
			job{name: "ResyncProjection of a sheet that lacks columns", call: resync, prepare: func(w *world, _ int) {
				w.edit(func(e *sheetstest.Editor) {
					e.Tab("Users").Delete()
					e.AddTab("Users").SetRow(0, 0, "id")
				})
			}},
		)
	})
}

// An account that may do everything but protect sheets and test the fence can set up a queue. Those are
// the last things that Initialize does.
func TestInitializeSaysWhatWasDenied(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.denied(job{name: "Initialize", without: 4, prepare: func(w *world, _ int) {
			w.id = w.server.Create("new")
			w.visibleUsers("u1|Ann|")
		}, call: func(w world, _ *sheets.Queue, _ int) error { return w.process(overwriting).Initialize(w.Context()) }})
	})
}

func TestReleasesSayWhatWasDenied(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.shown(w.start(), people("a")...)
		w.denied(job{name: "Initialize with a new column", without: 2, prepare: func(w *world, _ int) {
			w.edit(func(e *sheetstest.Editor) { e.Tab(queueTitle).Set(1, colPayload, "to be redacted") })
		}, call: func(w world, _ *sheets.Queue, n int) error {
			q := w.process(func(c *sheets.Config) {
				c.Tables = []sheets.Table{{Name: "Users", Key: "id", Columns: []string{"id", fmt.Sprint("column", n)}}}
			})
			return q.Initialize(w.Context())
		}})
	})
}
