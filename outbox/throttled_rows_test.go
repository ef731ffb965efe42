package outbox_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/quotatest"
	"github.com/goferry/goferry/outbox"
)

// throttledTopic is a table whose Insert stops at the first request that is throttled.
type throttledTopic struct {
	outbox.Table[Receipt]
	gate           *quotatest.Gate
	rowsPerRequest int
	submitted      []time.Time // By the number of the payment, which is its Call.

	mu      sync.Mutex
	arrived []int           // The number of each payment, in the order of first arrival.
	lags    []time.Duration // By number.
}

func (p *throttledTopic) Insert(ctx context.Context, key string, entries []Entry) (errs []error) {
	time.Sleep(5 * time.Millisecond)
	p.mu.Lock()
	defer p.mu.Unlock()

	for request := range slices.Chunk(entries, p.rowsPerRequest) {
		if err := p.gate.Admit(); err != nil {
			return append(errs, slices.Repeat([]error{err}, len(entries)-len(errs))...)
		}
		errs = append(errs, p.Table.Insert(ctx, key, request)...)

		for _, entry := range request {
			if n := entry.Row.Payment.Call; !slices.Contains(p.arrived, n) {
				p.arrived = append(p.arrived, n)
				p.lags[n] = time.Since(p.submitted[n])
			}
		}
	}
	return errs
}

// publish submits n payments to one key, checks that all arrive although some are throttled, and returns their topic.
func publish(t *testing.T, n int, gate *quotatest.Gate, rowsPerRequest int) *throttledTopic {
	topic := &throttledTopic{
		Table: outbox.InMemory[Receipt](), gate: gate, rowsPerRequest: rowsPerRequest,
		submitted: make([]time.Time, n), lags: make([]time.Duration, n),
	}
	o := newLedger(t, topic, outbox.Config{}).open(outbox.Options{})

	quotatest.Arrive(n, 100, func(i int) {
		topic.submitted[i] = time.Now()
		assert.NoError(t, assert.Err(o.Submit(t.Context(), Payment{ID: fmt.Sprint(i), Call: i})))
	})

	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	assert.Value(o.Await(ctx, "k", fmt.Sprint(n-1)))
	assert.Must(t, o.Close(t.Context()))

	assert.Equal(t, len(topic.arrived), n)
	assert.Equal(t, gate.HasThrottled(), true)
	return topic
}

func TestNewRowsDoNotOvertakeAThrottledRequest(t *testing.T) {
	t.Parallel()
	for name, gate := range map[string]*quotatest.Gate{
		"1 in 100":    quotatest.OneIn(100),
		"50 a second": quotatest.Bucket(50, 50),
		"10 a second": quotatest.Bucket(10, 10),
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			assert.Equal(t, slices.IsSorted(publish(t, 500, gate, 100).arrived), true)
		})
	}
}

// The quota is a tenth above the load.
func TestThrottledRowsDoNotStarve(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		topic := publish(t, 2000, quotatest.Bucket(110, 5), 1)

		// The last rows have no later batch, so they depend on the backoff of the sweeper.
		if longest := slices.Max(topic.lags[:1500]); longest > 3*time.Second {
			t.Errorf("a row waited for %v of virtual time", longest)
		}
	})
}
