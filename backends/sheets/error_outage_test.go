package sheets_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// The quota is so low that the retries use it up.
func TestTimeoutsNameTheLastFailure(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name         string
		first, later sheetstest.Kind
		want, wrong  string
	}{
		{"outage", sheetstest.Unavailable, sheetstest.Unavailable, "503", "quota"},
		{"hanging requests", sheetstest.HangUnapplied, sheetstest.HangUnapplied, "response", "quota"},
		{"outage after throttling", sheetstest.TooManyRequests, sheetstest.Unavailable, "503", "quota"},
		{"throttling after an outage", sheetstest.Unavailable, sheetstest.TooManyRequests, "quota", "last failed"},
	}

	for _, test := range tests {
		subtest(t, test.name, one, func(w world) {
			w.start()
			q := w.process(func(c *sheets.Config) { c.Quota = 20 })
			w.enqueue(q, people("a")...)
			w.failIf(test.first, func(sheetstest.Call) bool { return true })
			time.AfterFunc(10*time.Second, func() { w.failIf(test.later, func(sheetstest.Call) bool { return true }) })

			calls := []func(ctx) error{
				func(c ctx) error { return assert.Err(q.Submit(c, people("b")[0])) },
				func(c ctx) error { return assert.Err(q.EnqueueTasks(c, people("c"), sheets.EnqueueOptions{})) },
				func(c ctx) error { return assert.Err(q.ReadTaskQueueStatus(c)) },
				func(c ctx) error { return q.SyncProjection(c, "Users") },
				func(c ctx) error {
					return assert.Err(q.ReadRows(c, sheets.Selection{Tables: []string{"Users"}, Linearizable: true}))
				},
			}
			var callers sync.WaitGroup
			for _, call := range calls {
				callers.Go(func() {
					for range 3 {
						limited, cancel := context.WithTimeout(w.Context(), 40*time.Second)
						err := call(limited)
						cancel()
						assert.ErrorContains(w, err, test.want)
						assert.NotContains(w, fmt.Sprint(err), test.wrong)
					}
				})
			}
			callers.Wait()
		})
	}
}

// A deadline may pass just before a batch begins its work, or just after. Each case stretches such a moment.
func TestATimeoutBetweenBatchesNamesTheLastFailure(t *testing.T) {
	t.Parallel()
	const stretch = 30 * time.Second
	slowStart := ferry.Observer{BatchStarted: func(c ctx, _ ferry.Batch) ctx {
		time.Sleep(stretch)
		return c
	}}
	slowEnd := ferry.Observer{BatchEnded: func(ctx, ferry.Batch, error) { time.Sleep(stretch) }}

	tests := []struct {
		name    string
		config  ferry.Config
		timeout time.Duration
	}{
		{"while a batch is formed", ferry.Config{Linger: stretch}, time.Second},
		{"as a batch starts", ferry.Config{Observer: slowStart}, time.Second},
		{"as a batch gives up", ferry.Config{Observer: slowEnd}, 2*time.Minute + time.Second},
	}

	for _, test := range tests {
		subtest(t, test.name, one, func(w world) {
			w.start()
			q := w.process(func(c *sheets.Config) { c.Ferry = test.config })
			w.failIf(sheetstest.Unavailable, func(sheetstest.Call) bool { return true })
			assert.ErrorContains(w, assert.Err(q.ReadTaskQueueStatus(w.Context())), "503")

			go q.Submit(w.Context(), people("a")[0])
			synctest.Wait()

			limited, cancel := context.WithTimeout(w.Context(), test.timeout)
			defer cancel()
			_, err := q.Submit(limited, people("b")[0])

			assert.ErrorContains(w, err, "not sent: context deadline exceeded (the service last failed with HTTP status 503)")
			assert.ErrorIs(w, err, context.DeadlineExceeded)
			assert.Equal(w, ferry.NotSent(err), true)
		})
	}
}

func TestAnOutageIsForgotten(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		quiet()
		assert.NoError(w, q.Outage())

		w.server.Inject(sheetstest.OpGet, 1, sheetstest.Fault{Kind: sheetstest.CutAnswer})
		w.status(q)
		assert.ErrorContains(w, q.Outage(), "without a complete response")
		assert.NoError(w, q.Congestion())
		time.Sleep(10 * time.Second)
		assert.NoError(w, q.Outage())

		w.failIf(sheetstest.Unavailable, func(sheetstest.Call) bool { return true })
		assert.ErrorContains(w, assert.Err(q.ReadTaskQueueStatus(w.Context())), "503")
		time.Sleep(30 * time.Second)
		assert.ErrorContains(w, q.Outage(), "503")
		time.Sleep(30 * time.Second)
		assert.NoError(w, q.Outage())
	})
}

// A call of several steps is in this position if its deadline passes between two of them.
func TestACallThatBeginsAtItsDeadlineNamesTheLastFailure(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.start()
		q := w.process()
		w.failIf(sheetstest.Unavailable, func(sheetstest.Call) bool { return true })

		ended, cancel := context.WithTimeout(w.Context(), 5*time.Second)
		defer cancel()
		assert.ErrorContains(w, assert.Err(q.ReadTaskQueueStatus(ended)), "503")

		assert.ErrorContains(w, q.SyncProjection(ended, "Users"), "503")
		assert.ErrorContains(w, assert.Err(q.Cleanup(ended, sheets.CleanupOptions{})), "503")
	})
}
