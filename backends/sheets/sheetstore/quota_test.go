package sheetstore_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func within(t *testing.T, timeout time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	return ctx
}

func checkTimeout(t *testing.T, err error, namesQuota bool) {
	t.Helper()
	assert.ErrorIs(t, err, context.DeadlineExceeded)
	if strings.Contains(fmt.Sprint(err), "quota is exhausted") != namesQuota || failure.IsPermanent(err) || failure.IsConflict(err) {
		t.Errorf("got %v, want a plain timeout that names the quota: %v", err, namesQuota)
	}
}

func TestIdleSweeperLeavesTheQuota(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		const minutes = 10
		for _, e := range []durable.Engine{b.engine(t), &spy{Engine: b.engine(t)}} {
			b.ResetStats()
			l := newLedger(e)
			_ = outbox.NewSweeper(l.write, l.table).Run(within(t, minutes*time.Minute))

			if got := b.writes(); got < minutes/2 || got > minutes+1 {
				t.Errorf("got %d writes in %d minutes, want about one a minute", got, minutes)
			}
		}
	})
}

func TestTimeoutNamesTheQuota(t *testing.T) {
	t.Parallel()
	const timeout = 8 * time.Second
	tests := []struct {
		name           string
		quota, nth     int // Requests fail from the nth on. The first is the pipeline's read.
		fault          sheetstest.Kind
		named, unknown bool
	}{
		{"paced", 5, 1, sheetstest.None, true, true},
		{"throttled read", 0, 1, sheetstest.TooManyRequests, true, false},
		{"throttled write", 0, 3, sheetstest.TooManyRequests, true, true},
		{"hanging", 0, 3, sheetstest.HangUnapplied, false, true},
	}

	for _, test := range tests {
		run := func(name string, check func(*testing.T, ledger)) {
			t.Run(test.name+"/"+name, func(t *testing.T) {
				withBook(t, func(t *testing.T, b book) {
					b.quota = test.quota
					l := newLedger(b.engine(t))
					l.audit(t, "a") // The first read of a process takes more requests.
					time.Sleep(time.Minute)

					b.failAfter(test.nth, test.fault, test.fault)
					defer b.SetFaults(nil)
					check(t, l)
				})
			})
		}

		run("Call", func(t *testing.T, l ledger) {
			_, err := l.call(within(t, timeout), "a", "1")
			checkTimeout(t, err, test.named)
			if test.unknown {
				assert.ErrorIs(t, err, backends.ErrUnknown)
			} else {
				assert.ErrorIs(t, err, backends.ErrRefused)
			}
		})
		run("BatchTimeout", func(t *testing.T, l ledger) {
			_, err := l.lanes(t, ferry.Config{BatchTimeout: timeout}).Submit(t.Context(), Deposit{"1", "a", 1, time.Now()})
			checkTimeout(t, err, test.named)
			assert.Equal(t, failure.IsNotWritten(err), !test.unknown)
		})
		run("Submit", func(t *testing.T, l ledger) {
			_, err := l.lanes(t, ferry.Config{}).Submit(within(t, timeout), Deposit{"1", "a", 1, time.Now()})
			checkTimeout(t, err, test.named)
			assert.Equal(t, failure.IsNotWritten(err), false)
		})
	}
}

func TestTimeoutOfTheQueueNamesTheQuota(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		b.quota = 2
		queue := b.queue(t)
		assert.NoError(t, queue.Congestion())
		assert.Must(t, assert.Err(queue.ReadTaskQueueStatus(t.Context())))
		if queue.Congestion() == nil {
			t.Error("got no congestion, want that of the reads")
		}

		task := sheets.Insert("task", kind, "key", sheets.Row{"key": "a", "_version": 1})
		_, err := queue.Submit(within(t, time.Second), sheets.Transaction{ID: "tx", Tasks: []sheets.Task{task}})
		checkTimeout(t, err, true)
	})
}
