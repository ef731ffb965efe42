package apitest_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

func TestOpenReportsMistakes(t *testing.T) {
	t.Parallel()
	type definition = goferry.Definition[int, Command, Event]
	ignore := func(context.Context, Entry) error { return nil }
	inTx := goferry.TxView("v", func(context.Context, int, []Entry) error { return nil })
	tests := map[string]func(*definition){
		"pass both to Define":           func(d *definition) { *d = definition{} },
		"does not name a kind":          func(d *definition) { *d = goferry.Define("a b", decide, evolve) },
		"variants in Definition.Events": func(d *definition) { d.Events = nil },
		"Deposit both":                  func(d *definition) { d.Commands["again"] = Deposit{} },
		`["x"] is nil`:                  func(d *definition) { d.Commands["x"] = nil },
		"hidden is unexported":          func(d *definition) { d.Events["x"] = struct{ hidden int }{1} },
		"Version is negative":           func(d *definition) { d.Version = -1 },
		"Linger":                        func(d *definition) { d.Lanes.Linger = -1 },
		"name is empty":                 func(d *definition) { *d = bank(goferry.View[Event]{}) },
		"reserved prefix":               func(d *definition) { *d = bank(goferry.Subscription("goferry:messages", ignore)) },
		`view "v" is nil`:               func(d *definition) { *d = bank(goferry.AwaitedView[Event]("v", nil)) },
		"two views":                     func(d *definition) { *d = bank(inTx, goferry.Subscription("v", ignore)) },
		"no transactions":               func(d *definition) { *d = bank(inTx) },
		"not a subscription":            func(d *definition) { *d = bank(inTx.Since(time.Unix(1, 0))) },
		"the zero time":                 func(d *definition) { *d = bank(goferry.Subscription("v", ignore).Since(time.Time{})) },
		`view "t" is nil`:               func(d *definition) { *d = bank(goferry.TxView[int, Event]("t", nil)) },
		`view "s" is nil`:               func(d *definition) { *d = bank(goferry.Subscription[Event]("s", nil)) },
		`view "b" is nil`:               func(d *definition) { *d = bank(goferry.BatchSubscription[Event]("b", nil)) },
		"evolve is nil":                 func(d *definition) { *d = goferry.Define("bank", decide, nil) },
		"decide or":                     func(d *definition) { *d = goferry.Define[int, Command]("bank", nil, evolve) },
		"MaxCommandBytes":               func(d *definition) { d.MaxCommandBytes = -1 },
		"MaxStateBytes":                 func(d *definition) { d.MaxStateBytes = -1 },
		"instrument: broken": func(d *definition) {
			d.Instrument = func(goferry.Pipeline) (func() error, error) { return nil, errBroken }
		},
	}
	for want, spoil := range tests {
		d := bank()
		spoil(&d)
		_, err := goferry.Open(t.Context(), goferry.Memory(), d)
		assert.ErrorContains(t, err, want)
	}
	_, err := goferry.Open(t.Context(), nil, bank())
	assert.ErrorContains(t, err, "db is nil")
	_, err = goferry.Open(t.Context(), goferry.Memory(), goferry.Define("s", echo[fmt.Stringer, int], func(s fmt.Stringer, _ int) fmt.Stringer { return s }))
	assert.ErrorContains(t, err, "is an interface")
	named := version0(nothing)
	named.Commands = map[string]int{"n": 0}
	_, err = goferry.Open(t.Context(), goferry.Memory(), named)
	assert.ErrorContains(t, err, "is not an interface")
	_, err = goferry.Open(t.Context(), struct{ goferry.DB }{goferry.Memory()}, bank())
	assert.ErrorContains(t, err, "Memory has no Kind")
}

// unreachable is a database on which every registration fails.
type unreachable struct {
	durable.Engine
	durable.LogEngine
	attempts int
}

func (u *unreachable) Kind(string) durable.Kind { return u }

func (u *unreachable) Register(context.Context, string) error {
	u.attempts++
	return errBroken
}

func TestOpenRetries(t *testing.T) {
	t.Parallel()
	db, d := &unreachable{}, bank()
	d.Retry = schedule.Recurs(2)
	_, err := goferry.Open(t.Context(), db, d)
	assert.ErrorIs(t, err, errBroken)
	assert.DeepEqual(t, db.attempts, 3)
}

func TestCloseDrains(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var s *Bank
		s = open(t, slow(db, 1), bank(goferry.Subscription("bonus", func(ctx context.Context, e Entry) (err error) {
			if e.Key == "bob" {
				_, err = s.Submit(ctx, "carol", "bonus", Deposit{1})
			}
			return err
		})))
		submit(t, s, "alice", 1, Deposit{10}, nil)
		var caller sync.WaitGroup
		caller.Go(func() { submit(t, s, "alice", 2, Transfer{"bob", 4}, nil) })
		synctest.Wait()
		assert.NoError(t, s.Close(t.Context()))
		caller.Wait()
		wantState(t, s, "bob", 4)
		wantState(t, s, "carol", 1)
		submit(t, s, "alice", 3, Deposit{1}, ferry.ErrClosed)
		assert.ErrorIs(t, s.Live(), ferry.ErrClosed)
	})
}

func TestHungSubscription(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		release := make(chan error)
		defer close(release)
		s := open(t, db, bank(goferry.Subscription("hung", func(context.Context, Entry) error { return <-release })))
		submit(t, s, "alice", 1, Deposit{1}, nil)
		time.Sleep(3 * time.Minute)
		assert.ErrorContains(t, s.Live(), `"hung"`)
		var seen recorder
		settle(t, open(t, db, bank(goferry.Subscription("hung", seen.handle))))
		seen.want(t, "alice", 1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		assert.ErrorIs(t, s.Close(ctx), context.DeadlineExceeded)
	})
}

func TestOutageFailsHealthButNotLiveness(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		f := faults.New(faults.Plan{})
		s := open(t, goferry.WithFaults(db, f), bank())
		assert.NoError(t, s.Live())
		assert.NoError(t, s.Health(t.Context(), time.Minute))
		f.Break()
		submit(t, s, "alice", 1, Deposit{1}, faults.ErrDown)
		assert.NoError(t, s.Live())
		assert.ErrorIs(t, s.Health(t.Context(), time.Minute), faults.ErrDown)
	})
}

func TestCloseDuringAnOutage(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		f := faults.New(faults.Plan{})
		s := open(t, goferry.WithFaults(slow(db, 1), f), bank())
		submit(t, s, "alice", 1, Deposit{10}, nil)
		submit(t, s, "alice", 2, Transfer{"bob", 4}, nil)
		f.Break()
		var caller sync.WaitGroup
		caller.Go(func() { submit(t, s, "alice", 3, Deposit{1}, faults.ErrDown) })
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		assert.NoError(t, s.Close(ctx))
		caller.Wait()

		// Every call takes a millisecond, so the first read ends before the service can deliver the transfer.
		mix := faults.Mix{Latency: faults.Latency{Min: time.Millisecond, Max: time.Millisecond}}
		s = open(t, goferry.WithFaults(db, faults.New(faults.Plan{Read: mix, List: mix, Commit: mix})), bank())
		wantState(t, s, "bob", 0)
		settle(t, s)
		wantState(t, s, "alice", 6)
		wantState(t, s, "bob", 4)
	})
}
