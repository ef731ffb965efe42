package quota_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/examples/quota"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/testenv/traffic"
	"github.com/goferry/goferry/schedule"
)

const (
	// requestsPerSecond is the quota. A batch needs two requests.
	requestsPerSecond = 200
	latency           = 25 * time.Millisecond
)

// The limiter admits 194 requests a second, so it keeps 4.85 under way. That is rounded up, and one slot is added.
var limits = ferry.Config{MaxInFlight: 6}

// metered is a store that answers 429 beyond its quota.
type metered struct {
	store     quota.Store
	allowance *rate.Limiter
	throttled atomic.Int64
}

func (m *metered) charge(op string) error {
	allowed := m.allowance.Allow()
	time.Sleep(latency)
	if allowed {
		return nil
	}
	m.throttled.Add(1)
	return &backends.Error{Op: op, Class: backends.ErrRefused, Err: errors.New("429")}
}

func (m *metered) Read(ctx context.Context, key int) (quota.Record, error) {
	if err := m.charge("read"); err != nil {
		return quota.Record{}, err
	}
	return m.store.Read(ctx, key)
}

func (m *metered) Commit(ctx context.Context, key int, read, next quota.Record) (quota.Record, error) {
	if err := m.charge("commit"); err != nil {
		return quota.Record{}, err
	}
	return m.store.Commit(ctx, key, read, next)
}

// input sets the number of a key.
type input struct{ key, number int }

func set(stored int, in input) (next, out int, changed bool) {
	return in.number, in.number, stored != in.number
}

// Law RecoveryFromSpikes: with the limiter, a spike of three times the quota is never throttled.
func TestALimitedStoreSurvivesASpike(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		remote := &metered{store: memory.New[int](func(n int) int { return n }), allowance: rate.NewLimiter(requestsPerSecond, 10)}
		retry := schedule.Exponential(5 * time.Millisecond).Capped(200 * time.Millisecond).And(schedule.Recurs(20))
		write := fold.New[*backends.Error](func(in input) int { return in.number }, quota.Limited.Read, backends.Step(set), quota.Limited.Commit, retry)
		limits.Values = ferry.NoValues
		lanes := ferry.PerKey(limits, func(in input) int { return in.key }, write.Provide(quota.Limit(remote, requestsPerSecond)).Call)

		load := traffic.Load{
			Capacity: requestsPerSecond / 2, Base: 0.6, Spike: 3, SpikeLasts: 20 * time.Second,
			Keys: traffic.ManyKeys, Callers: traffic.HangingUp, Retries: 2,
		}
		got := load.Run(func(ctx context.Context, key, id int) error {
			_, err := lanes.Submit(ctx, input{key, id + 1})
			return err
		})

		if err := lanes.Close(t.Context()); err != nil {
			t.Error(err)
		}
		t.Logf("%.2f of the capacity in the spike", got.InSpike)
		if got.InSpike < 0.8 || got.Recovered < 1 || remote.throttled.Load() > 0 {
			t.Errorf("got %+v and %d throttled requests, want 0.8 of the capacity, a full recovery and none", got, remote.throttled.Load())
		}
	})
}
