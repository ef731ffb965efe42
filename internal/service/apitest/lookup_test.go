package apitest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/internal/testenv/arrange"
)

func TestEventNames(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var delivered []string
		s := open(t, db, bank(goferry.Subscription("hook", func(_ context.Context, e Entry) error {
			if e.Key == "a" {
				delivered = append(delivered, e.EventNames...)
			}
			return nil
		})))

		submit(t, s, "a", 1, Deposit{9}, nil)
		sent := submit(t, s, "a", 2, Transfer{"b", 5}, nil)
		rejected := submit(t, s, "a", 3, Withdraw{9}, ErrFunds)
		settle(t, s)

		assert.DeepEqual(t, delivered, []string{"posted", "posted", "sent"})
		assert.DeepEqual(t, strings.Contains(jsonOf(t, sent.Entry), `"Events":[{"Cents":-5},{"To":"b","Cents":5}],"EventNames":["posted","sent"]`), true)
		assert.DeepEqual(t, strings.Contains(jsonOf(t, rejected.Entry), "EventNames"), false)

		plain := open(t, db, goferry.Define("plain", echo[int, int], func(_, n int) int { return n }))
		assert.DeepEqual(t, strings.Contains(jsonOf(t, submit(t, plain, "a", 1, 1, nil).Entry), "EventNames"), false)
	})
}

func jsonOf[E any](t tb, entry goferry.Entry[E]) string {
	t.Helper()

	encoded, err := json.Marshal(entry)
	assert.NoError(t, err)

	return string(encoded)
}

// countingReads is a database that counts the reads of states.
type countingReads struct {
	durable.LogEngine
	reads *atomic.Int64
}

func (c countingReads) Kind(string) durable.Kind { return durable.LogsOnly(c) }

func (c countingReads) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	c.reads.Add(1)
	return c.LogEngine.ReadLog(ctx, key, ids)
}

func TestListKeysReadsOnlyItsPage(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, _ goferry.DB) {
		db := countingReads{memengine.New(), new(atomic.Int64)}
		s := open(t, db, bank())

		// settle waits only for pending keys. A late search for timers, or a visit to a key that the first scan has seen in
		// the middle of its commit, would read beside ListKeys.
		arrange.AwaitFirstSweep()

		for i := range 300 {
			submit(t, s, fmt.Sprintf("%03d", i), 1, Deposit{1}, nil)
		}
		settle(t, s)
		db.reads.Store(0)

		keys, err := s.ListKeys(t.Context(), "1", "150", 3)
		assert.NoError(t, err)
		assert.DeepEqual(t, keys, []string{"151", "152", "153"})
		assert.DeepEqual(t, db.reads.Load(), 3)
	})
}

// A request whose reply the store has lost finds its own entry, and is no duplicate.
func TestCommandCountsWithLostReplies(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var counts func() (accepted, rejected, duplicate uint64)

		d := bank()
		d.Instrument = func(p goferry.Pipeline) (func() error, error) {
			counts = p.Commands
			return nil, nil
		}
		s := open(t, goferry.WithFaults(db, faults.New(faults.Plan{Seed: 1, Commit: faults.Mix{Lost: faults.Rate{P: 0.5}}})), d)

		for i := range int64(20) {
			request := goferry.Request[Command]{Key: "a", ID: fmt.Sprint(i), Command: Deposit{1}, ExpectedOffset: &i}

			_, errs := s.SubmitAll(t.Context(), []goferry.Request[Command]{request, request})
			assert.DeepEqual(t, errs, []error{nil, nil})
		}

		submit(t, s, "a", "large", Withdraw{99}, ErrFunds)
		submit(t, s, "a", "large", Withdraw{99}, ErrFunds)
		submit(t, s, "a", "large", Withdraw{1}, goferry.ErrMismatch)
		submit(t, s, "a", "transfer", Transfer{"b", 1}, nil)
		trim(t, s, "a", 5)
		submit(t, s, "a", 0, Deposit{1}, goferry.ErrTrimmed)

		assert.DeepEqual(t, fmt.Sprint(counts()), "21 1 22")
	})
}
