package throttle_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// pipeline is a process on a store of its own.
type pipeline struct {
	submit submit
	hasRow func(call) bool
}

// onEachPipeline runs test for an outbox and for logs, with and without StallAfter.
func onEachPipeline(t *testing.T, test func(t *testing.T, open func(*server) pipeline)) {
	t.Parallel()
	for name, config := range map[string]ferry.Config{"defaults": {}, "StallAfter": {StallAfter: 250 * ms}} {
		assert.RunInBubble(t, "outbox, "+name, func(t *testing.T) {
			test(t, func(s *server) pipeline {
				table := tableBehind(s)
				return pipeline{openOutbox(t, table, outbox.Options{Lanes: config}), func(c call) bool { return table.hasRow(c.input) }}
			})
		})

		assert.RunInBubble(t, "logs, "+name, func(t *testing.T) {
			test(t, func(s *server) pipeline {
				store := logsBehind(s)
				return pipeline{openLogs(t, store, config), func(c call) bool {
					_, ok := store.rows.Load(c.ID())
					return ok
				}}
			})
		})
	}
}

func (t *table) hasRow(in input) bool {
	return len(assert.Value(t.stored.Find(context.Background(), in.Key(), []string{in.ID()}))) == 1
}

// The quota allows 12 to 15 batches a second, so the inputs fit only if they form batches.
func TestThrottlingOnlyDelays_InputsFormBatchesThatFitTheQuota(t *testing.T) {
	onEachPipeline(t, func(t *testing.T, open func(*server) pipeline) {
		p := open(withQuota())

		calls := offer(load{perSecond: 40, lasts: 30 * time.Second, keys: 20}, p.submit)

		calls.wantFewFailures(t)
		time.Sleep(time.Minute)
		assert.Equal(t, len(calls.where(func(c call) bool { return c.err == nil && !p.hasRow(c) })), 0)
	})
}

func TestContainedThrottling_AViewHoldsUpNoCaller(t *testing.T) {
	onEachPipeline(t, func(t *testing.T, open func(*server) pipeline) {
		p := open(refusing(func(r request) bool { return r.kind == "view" && r.age < 25*time.Second }))

		calls := offer(load{perSecond: 10, lasts: 20 * time.Second, keys: 10}, p.submit)

		calls.wantSuccessWithin(t, 500*ms)
		assert.Equal(t, len(calls.where(p.hasRow)), 0)
		time.Sleep(2 * time.Minute)
		assert.Equal(t, len(calls.where(p.hasRow)), len(calls))
	})
}

// A few throttled commits let each batch resend its rows, but only briefly.
func TestContainedThrottling_AViewFailsNoCallerBesideThrottledCommits(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		requests := 0
		s := refusing(func(r request) bool {
			requests++
			return r.kind == "view" || requests%50 == 0
		})

		calls := offer(load{perSecond: 20, lasts: 20 * time.Second, keys: 3}, openOutbox(t, tableBehind(s), outbox.Options{}))

		calls.wantSuccessWithin(t, 4*time.Second)
	})
}

// The second input finds the outbox full, and writes the view before its commit.
func TestContainedThrottling_AViewIsRecognizedUnderHoldingAndInAFullOutbox(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		inserts := 0
		table := tableBehind(refusing(func(r request) bool {
			if r.kind == "view" {
				inserts++
			}
			return r.kind == "view"
		}))
		provided := outbox.New(input.ID, count, outbox.Config{MaxRows: 1, Retry: schedule.Recurs(0)}).Provide(table)
		lanes := lanesOf(ferry.Config{}, func(ctx context.Context, id int) error {
			outcomes, err := provided.Call(schedule.Holding(ctx), "0", []input{{id: id}})
			if err == nil {
				assert.Equal(t, outcomes[0].Status, projected.Committed)
			}
			return err
		})
		defer lanes.Close(t.Context())

		assert.NoError(t, assert.Err(lanes.Submit(t.Context(), 1)))
		assert.Equal(t, inserts, 1)

		assert.ErrorIs(t, assert.Err(lanes.Submit(t.Context(), 2)), outbox.ErrFull)
		assert.Equal(t, inserts, 2)
	})
}

func TestContainedThrottling_KeysFailNoOthers(t *testing.T) {
	onEachPipeline(t, func(t *testing.T, open func(*server) pipeline) {
		p := open(refusing(func(r request) bool { return r.key%10 >= 7 }))

		calls := offer(load{perSecond: 60, lasts: 20 * time.Second, keys: 2000}, p.submit)

		calls.where(func(c call) bool { return c.key%10 < 7 }).wantSuccessWithin(t, time.Second)
	})
}

// The store refuses everything for 20 s, while the callers keep coming.
func TestThrottlingOnlyDelays_FullSpeedReturns(t *testing.T) {
	t.Parallel()
	for _, after := range []time.Duration{0, time.Second, 4 * time.Second} {
		assert.RunInBubble(t, fmt.Sprint("Retry-After ", after), func(t *testing.T) {
			s := refusing(func(r request) bool { return r.age < 20*time.Second })
			s.refusal = tooMany(after)

			calls := offer(load{perSecond: 50, lasts: 32 * time.Second, keys: manyKeys}, openOutbox(t, tableBehind(s), outbox.Options{}))

			calls.where(func(c call) bool { return c.arrived > 25*time.Second+after }).wantSuccessWithin(t, 20*latency)
		})
	}
}

// overload offers three times what withQuota allows, in the background and for a minute.
func overload(submit submit) (wait func()) {
	var callers sync.WaitGroup
	callers.Go(func() { offer(load{perSecond: 36, lasts: time.Minute, keys: manyKeys}, submit) })
	time.Sleep(10 * time.Second)
	return callers.Wait
}

func TestThrottlingOnlyDelays_NoKeyStarves(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		submit := openOutbox(t, tableBehind(withQuota()), outbox.Options{})
		defer overload(submit)()

		for id := range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			assert.NoError(t, submit(ctx, input{key: manyKeys, id: id}))
			cancel()
		}
	})
}

func TestThrottlingOnlyDelays_ACrashIsRepairedDuringAnOverload(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := tableBehind(withQuota())
		defer overload(openOutbox(t, table, outbox.Options{}))()

		// A fold alone leaves the rows in the record, as a crash after the commit does.
		crashed := counter.Fold.Provide(table.stored)
		for i := range 50 {
			in := input{key: manyKeys + i}
			assert.Must(t, assert.Err(crashed.Call(t.Context(), in.Key(), []input{in})))
		}
		time.Sleep(40 * time.Second)

		for i := range 50 {
			assert.Equal(t, table.hasRow(input{key: manyKeys + i}), true)
		}
	})
}

// A quota that is counted per second serves most requests in a burst, which is no sign of spare capacity.
// The tests of the benchmarks compare the rate with a limiter's, on sliding windows too.
func TestBurstsRaiseNoLimit_InputsFormBatchesUnderWindowsOfASecond(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		submit := openOutbox(t, tableBehind(withFixedWindows()), outbox.Options{})

		offer(load{perSecond: 60, lasts: 40 * time.Second, keys: 15}, submit).wantFewFailures(t)
	})
}
