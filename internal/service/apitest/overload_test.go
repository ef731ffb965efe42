package apitest_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/traffic"
)

// consumer is a kind of background delivery.
type consumer string

const (
	bySubscription      consumer = "subscription"
	byBatchSubscription consumer = "batch subscription"
	byMessage           consumer = "message"
	byRoute             consumer = "route"
	byTimer             consumer = "timer"
)

// parcel is both the command and the event of a conveyor.
type parcel struct {
	ID        int
	Forwarded bool
}

// conveyor is a service in which each command leads to one background delivery.
type conveyor struct {
	Consumer    consumer
	Store, Sink time.Duration // the time of each call; only subscriptions have a sink
	Slots       int           // of the lanes; 0 for the default
	Concurrency int           // of the sweepers; 0 for the default
	Rival       bool          // A second process takes over the keys that it finds waiting.
	Load        traffic.Load
}

// arrivals records when the commands of a conveyor were first submitted, and when they were delivered.
type arrivals struct {
	mu         sync.Mutex
	submitted  map[int]time.Time
	delivered  map[int]time.Time
	duplicates int
}

func (a *arrivals) submit(id int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, known := a.submitted[id]; !known {
		a.submitted[id] = time.Now()
	}
}

func (a *arrivals) deliver(id int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, known := a.delivered[id]; known {
		a.duplicates++
		return
	}
	a.delivered[id] = time.Now()
}

// slowest returns the longest time to delivery among the commands that were submitted in a period. It is
// an hour if one of them was not delivered.
func (a *arrivals) slowest(from, until time.Time) (longest time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for id, submitted := range a.submitted {
		if submitted.Before(from) || submitted.After(until) {
			continue
		}
		delivered, ok := a.delivered[id]
		if !ok {
			return time.Hour
		}
		longest = max(longest, delivered.Sub(submitted))
	}
	return longest
}

// define returns a service at which a forwarded parcel counts as delivered.
func (c conveyor) define(name string, a *arrivals) goferry.Definition[int, parcel, parcel] {
	decide := func(_ int, p parcel) ([]parcel, error) {
		if p.Forwarded {
			a.deliver(p.ID)
		}
		return []parcel{p}, nil
	}
	d := goferry.Define(name, decide, func(count int, _ parcel) int { return count + 1 })

	d.Lanes.MaxInFlight = c.Slots
	d.Instrument = func(p goferry.Pipeline) (func() error, error) {
		for _, sweeper := range p.Sweepers {
			if c.Concurrency > 0 {
				sweeper.Concurrency = c.Concurrency
			}
		}
		return nil, nil
	}
	return d
}

func (c conveyor) open(t tb, a *arrivals) *goferry.Service[int, parcel, parcel] {
	latency := faults.New(faults.Plan{Hook: func(faults.Event) { time.Sleep(c.Store) }})
	db := goferry.WithFaults(goferry.Memory(), latency)
	d := c.define("source", a)

	sink := func(_ context.Context, entries []goferry.Entry[parcel]) error {
		time.Sleep(c.Sink)
		for _, entry := range entries {
			a.deliver(entry.Events[0].ID)
		}
		return nil
	}

	switch c.Consumer {
	case bySubscription:
		d.Views = append(d.Views, goferry.Subscription("sink", func(ctx context.Context, entry goferry.Entry[parcel]) error {
			return sink(ctx, []goferry.Entry[parcel]{entry})
		}))
	case byBatchSubscription:
		d.Views = append(d.Views, goferry.BatchSubscription("sink", sink))
	case byMessage:
		d.Messages = func(key string, p parcel) []goferry.Message[parcel, parcel] {
			if p.Forwarded {
				return nil
			}
			return []goferry.Message[parcel, parcel]{{To: "to " + key, Command: parcel{p.ID, true}}}
		}
	case byRoute, byTimer:
		open(t, db, c.define("destination", a))
		d.Views = append(d.Views, goferry.Route("sink", "destination", func(entry goferry.Entry[parcel]) []goferry.Send[parcel, parcel] {
			send := goferry.Send[parcel, parcel]{To: entry.Key, Command: parcel{entry.Events[0].ID, true}}
			if c.Consumer == byTimer {
				send.At = entry.Time.Add(3 * time.Second)
			}
			return []goferry.Send[parcel, parcel]{send}
		}))
	}
	if c.Rival {
		open(t, db, d)
	}
	return open(t, db, d)
}

// check runs the load. After the recovery time every command must succeed, and be delivered about as
// quickly as those before the spike.
func (c conveyor) check(t tb) {
	a := &arrivals{submitted: map[int]time.Time{}, delivered: map[int]time.Time{}}
	s := c.open(t, a)

	began := time.Now()
	got := c.Load.Run(func(ctx context.Context, key, id int) error {
		a.submit(id)
		_, err := s.Submit(ctx, fmt.Sprint(key), fmt.Sprint(id), parcel{ID: id})
		return err
	})
	time.Sleep(10 * time.Second)

	before := a.slowest(began, began.Add(time.Second))
	after := a.slowest(got.Sampled, got.Sampled.Add(time.Second))
	if got.Recovered < 1 || after > before+time.Second {
		t.Errorf("got %.2f of the commands through, and a delivery after %v; want all, and about %v as before", got.Recovered, after, before)
	}
	if c.Sink > 0 && a.duplicates > 0 {
		t.Errorf("got %d duplicates, want none", a.duplicates)
	}
}

// burst is a steady load on many keys, and so many more commands within a second.
func burst(perSecond, commands float64) traffic.Load {
	return traffic.Load{
		Capacity: perSecond, Base: 1, Spike: 1 + commands/perSecond, SpikeLasts: time.Second,
		Keys: traffic.ManyKeys, Callers: traffic.Patient,
	}
}

// Laws RecoveryUnderLoad and BacklogsAreNoSlower: each load is about three quarters of what its consumer
// manages when it is not behind, and more than it would manage if late deliveries were slower. The lanes
// must be quicker, or no backlog would form.
func TestBacklogsAreNoSlower_ConsumersCatchUpAfterABurst(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: runs without -short")
	}
	t.Parallel()
	const ms = time.Millisecond
	tests := []conveyor{
		{Consumer: bySubscription, Store: 100 * ms, Sink: 100 * ms, Load: burst(450, 2000)},
		{Consumer: byBatchSubscription, Store: 600 * ms, Sink: 600 * ms, Slots: 1024, Load: burst(160, 700)},
		{Consumer: byMessage, Store: 600 * ms, Slots: 1024, Load: burst(160, 700)},
		{Consumer: byRoute, Store: 600 * ms, Slots: 1024, Load: burst(160, 700)},
		{Consumer: byTimer, Store: 300 * ms, Slots: 1024, Load: burst(60, 1000)},
	}
	if testing.Short() {
		tests = tests[:1]
	}
	for _, c := range tests {
		t.Run(string(c.Consumer), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { c.check(t) })
		})
	}
}

// Laws RecoveryFromSpikes and BacklogsAreNoSlower: services with few slots, to keep the runs short.
func TestRecoveryFromSpikes_OfAService(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		const call = 200 * time.Millisecond
		c := conveyor{Store: call, Slots: 8, Concurrency: 2}
		c.Consumer = rapid.SampledFrom([]consumer{bySubscription, byBatchSubscription, byMessage, byRoute}).Draw(t, "consumer")
		c.Rival = rapid.Bool().Draw(t, "rival")
		c.Load = traffic.Load{
			Base:    rapid.SampledFrom([]float64{0.8, 0.6, 0.2}).Draw(t, "base"),
			Spike:   rapid.SampledFrom([]float64{3, 1.2}).Draw(t, "spike"),
			Keys:    rapid.SampledFrom([]int{traffic.ManyKeys, 20, 1}).Draw(t, "keys"),
			Callers: rapid.SampledFrom([]traffic.Callers{traffic.HangingUp, traffic.WithDeadlines, traffic.Patient}).Draw(t, "callers"),
			Retries: rapid.IntRange(0, 2).Draw(t, "retries"),
		}

		// A delivery holds its slot for the sink, or for the destination's read and commit.
		delivery := 2 * call
		if c.Consumer == bySubscription || c.Consumer == byBatchSubscription {
			c.Sink = rapid.SampledFrom([]time.Duration{call, 2 * call}).Draw(t, "sink")
			delivery = c.Sink
		}
		if c.Consumer == byBatchSubscription {
			delivery += c.Sink // It also waits for the previous call.
		}
		c.Load.Capacity = float64(min(c.Concurrency, c.Load.Keys)) / delivery.Seconds()
		if c.Load.Keys < traffic.ManyKeys {
			c.Load.Capacity *= 0.7 // A key waits for its checkpoint before its next delivery.
		}

		// Every command is delivered, so the spare capacity must clear the whole backlog in time.
		clearing := time.Duration(float64(20*time.Second) * (1 - c.Load.Base) / (c.Load.Spike - 1))
		c.Load.SpikeLasts = min(20*time.Second, clearing)

		rapid.SyncTest(t, func(t *rapid.T) { c.check(t) })
	})
}

// A key's deliveries run one after another, so each write between them takes from its capacity. Here the heartbeat
// is due just as a delivery of two entries ends.
func TestBacklogsAreNoSlower_AHotKeyCatchesUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		load := traffic.Load{
			Capacity: 1.75, Base: 0.8, Spike: 1.2, SpikeLasts: 20 * time.Second,
			Keys: 1, Callers: traffic.Patient,
		}
		conveyor{Consumer: bySubscription, Store: 200 * time.Millisecond, Sink: 400 * time.Millisecond, Load: load}.check(t)
	})
}

// A service needs no observer for it. Each commit outlasts its caller.
func TestWasteIsReported_ByAService(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var log bytes.Buffer
		d := bank()
		d.Logger = slog.New(slog.NewTextHandler(&log, nil))
		slowCommits := faults.Plan{Commit: faults.Mix{Latency: faults.Latency{Min: time.Second, Max: time.Second}}}
		s := open(t, goferry.WithFaults(db, faults.New(slowCommits)), d)

		for key := range 30 {
			ctx, cancel := traffic.HangUpAfter(time.Second / 2)
			_, err := s.Submit(ctx, fmt.Sprint(key), "id", Deposit{1})
			cancel()
			assert.ErrorIs(t, err, context.Canceled)
		}

		assert.NoError(t, s.Close(t.Context()))
		assert.DeepEqual(t, strings.Count(log.String(), "lower MaxInFlight"), 1)
	})
}
