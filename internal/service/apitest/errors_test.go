package apitest_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

func firstError[V any](all iter.Seq2[V, error]) error {
	for _, err := range all {
		return err
	}
	return nil
}

// callsOn returns every call that takes a key. s has a view "v".
func callsOn(ctx context.Context, s *Bank, key string) map[string]func() error {
	return map[string]func() error{
		"Submit":         func() error { return assert.Err(s.Submit(ctx, key, "id", Deposit{1})) },
		"State":          func() error { _, _, err := s.State(ctx, key); return err },
		"History":        func() error { return assert.Err(s.History(ctx, key, 0, 1)) },
		"HistoryBefore":  func() error { return assert.Err(s.HistoryBefore(ctx, key, goferry.End, 1)) },
		"Follow":         func() error { return firstError(s.Follow(ctx, key, 0)) },
		"Trim":           func() error { return assert.Err(s.Trim(ctx, key, goferry.End)) },
		"Delete":         func() error { return s.Delete(ctx, key) },
		"Retry":          func() error { return s.Retry(ctx, key, "v") },
		"Discard":        func() error { return s.Discard(ctx, key, "v", 0) },
		"RejectMessages": func() error { return assert.Err(s.RejectMessages(ctx, key, 0, "no")) },
	}
}

func wantAll(t *testing.T, calls map[string]func() error, want error) {
	t.Helper()
	for name, call := range calls {
		if err := call(); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
}

func ignoring() goferry.View[Event] {
	return goferry.Subscription("v", func(context.Context, Entry) error { return nil })
}

func TestEveryCallChecksItsKey(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, bank(ignoring()))
		for _, key := range []string{"", "\xff", strings.Repeat("k", 1001)} {
			wantAll(t, callsOn(t.Context(), s, key), goferry.ErrInvalid)
		}
		submit(t, s, strings.Repeat("k", 1000), 1, Deposit{1}, nil)
		assert.ErrorIs(t, assert.Err(s.History(t.Context(), "k", -1, 1)), goferry.ErrInvalid)
		assert.ErrorIs(t, s.Retry(t.Context(), "k", "goferry:timers"), goferry.ErrInvalid)
	})
}

// unreliable is an engine with the optional interfaces that report trouble. The calls that down names fail.
type unreliable struct {
	memengine.Engine
	down   atomic.Value // of string
	scrubs atomic.Int64
}

var errCongested = errors.New("the pool is exhausted")

func openUnreliable(t *testing.T, d goferry.Definition[int, Command, Event]) (*Bank, *unreliable) {
	e := &unreliable{Engine: memengine.New()}
	e.down.Store("")
	d.Retry = schedule.Once()
	return open(t, kinds{"bank": e}, d), e
}

func (e *unreliable) fault(call string) error {
	if strings.Contains(e.down.Load().(string), call) {
		return errBroken
	}
	return nil
}

func unless[V any](fault error, call func() (V, error)) (none V, _ error) {
	if fault != nil {
		return none, fault
	}
	return call()
}

func (e *unreliable) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	return unless(e.fault("read"), func() (durable.StoredLog, error) { return e.Engine.ReadLog(ctx, key, ids) })
}

func (e *unreliable) ReadMarks(ctx context.Context, key string) (durable.StoredLog, error) {
	return e.ReadLog(ctx, key, nil)
}

func (e *unreliable) Entries(ctx context.Context, key string, from, to int64) ([]durable.StoredEntry, error) {
	return unless(e.fault("entries"), func() ([]durable.StoredEntry, error) { return e.Engine.Entries(ctx, key, from, to) })
}

func (e *unreliable) ListLogs(ctx context.Context, from string) ([]string, string, error) {
	keys, next, _ := e.Engine.ListLogs(ctx, from)
	return keys, next, e.fault("list")
}

func (e *unreliable) LagOf(ctx context.Context, view string) (backends.Lag, error) {
	return unless(e.fault("lag"), func() (backends.Lag, error) { return e.Engine.LagOf(ctx, view) })
}

func (e *unreliable) PollLags(_ context.Context, views []string) (lags []backends.Lag, _ error) {
	for _, view := range views {
		lags = append(lags, backends.Lag{Pending: int64(len(view))})
	}
	return lags, e.fault("poll")
}

func (e *unreliable) Scrub(context.Context) error {
	e.scrubs.Add(1)
	return e.fault("scrub")
}

func (e *unreliable) Stopped() error { return e.fault("stopped") }

func (e *unreliable) Congestion() error {
	if e.fault("congested") != nil {
		return errCongested
	}
	return nil
}

func TestNoCallHidesAnOutage(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, _ goferry.DB) {
		s, e := openUnreliable(t, bank(ignoring()))
		submit(t, s, "a", 1, Deposit{1}, nil)
		settle(t, s)
		e.down.Store("read, lag, poll")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		calls := callsOn(ctx, s, "b")
		calls["Keys"] = func() error { return firstError(s.Keys(ctx)) }
		calls["Health"] = func() error { return s.Health(ctx, time.Hour) }
		wantAll(t, calls, errBroken)
		assert.ErrorContains(t, s.WaitIdle(ctx), "broken")
		e.down.Store("list")
		assert.ErrorIs(t, firstError(s.Keys(t.Context())), errBroken)
		_, err := goferry.Open(t.Context(), kinds{"bank": e, "goferry.timers": memengine.New()}, bank(goferry.Route("r", "bank", func(Entry) []goferry.Send[Command, Event] { return nil })))
		assert.ErrorIs(t, err, errBroken)

		e.down.Store("entries")
		d := bank()
		d.Version++
		_, _, err = open(t, kinds{"bank": e}, d).State(t.Context(), "a")
		assert.ErrorIs(t, err, errBroken)
	})
}

func TestEnginesReportTheirTrouble(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, _ goferry.DB) {
		var pipeline goferry.Pipeline
		d := bank(ignoring())
		d.Instrument = func(p goferry.Pipeline) (func() error, error) { pipeline = p; return nil, nil }
		s, e := openUnreliable(t, d)
		lag, err := pipeline.Lags["v"](t.Context())
		assert.NoError(t, err)
		assert.DeepEqual(t, lag.Pending, int64(len("v")))
		for down, named := range map[string]bool{"read": false, "read, congested": true} {
			e.down.Store(down)
			_, err = s.Submit(t.Context(), "a", "1", Deposit{1})
			assert.ErrorIs(t, err, errBroken)
			assert.DeepEqual(t, strings.Contains(err.Error(), errCongested.Error()), named)
		}
		e.down.Store("stopped")
		assert.ErrorIs(t, s.Live(), errBroken)
		assert.ErrorIs(t, s.Health(t.Context(), time.Hour), errBroken)
	})
}

// Law Deletion: what Trim and Delete have freed is scrubbed. If that fails, so do they.
func TestErasureScrubs(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, _ goferry.DB) {
		s, e := openUnreliable(t, bank())
		submit(t, s, "a", 1, Deposit{1}, nil)
		submit(t, s, "a", 2, Deposit{1}, nil)
		assert.NoError(t, s.Delete(t.Context(), "unused"))
		assert.DeepEqual(t, e.scrubs.Load(), 0)
		e.down.Store("scrub")
		assert.ErrorContains(t, assert.Err(s.Trim(t.Context(), "a", goferry.End)), "may still have its data")
		assert.ErrorContains(t, s.Delete(t.Context(), "a"), "may still have its data")
		assert.DeepEqual(t, e.scrubs.Load(), 2)
	})
}

func TestCallsEndWithTheirContextOrService(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, bank(goferry.Subscription("v", func(ctx context.Context, _ Entry) error { return schedule.Sleep(ctx, time.Second/2) })))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		assert.ErrorIs(t, firstError(s.Follow(ctx, "a", 0)), context.DeadlineExceeded)
		submit(t, s, "a", 1, Deposit{1}, nil)
		var closing sync.WaitGroup
		closing.Go(func() { assert.NoError(t, s.Close(t.Context())) })
		synctest.Wait() // Close waits for the subscription.
		submit(t, s, "a", 2, Deposit{1}, ferry.ErrClosed)
		assert.ErrorIs(t, s.Delete(t.Context(), "a"), ferry.ErrClosed)
		closing.Wait()
		ctx, cancel = context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		assert.ErrorIs(t, s.WaitIdle(ctx), ferry.ErrClosed)
	})
}

// Law SafeVersions: no kind of view passes an entry that its build cannot decode.
func TestViewsWaitAtAnUndecodableEntry(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		submit(t, open(t, db, bank()), "a", 1, Transfer{"a", 0}, nil)
		var calls atomic.Int64
		handle := func(context.Context, []Entry) error { calls.Add(1); return nil }
		d := bank(goferry.AwaitedView("awaited", handle), goferry.BatchSubscription("batched", handle),
			goferry.Subscription("single", func(ctx context.Context, _ Entry) error { return handle(ctx, nil) }),
			goferry.Route("r", "bank", func(Entry) []goferry.Send[Command, Event] { calls.Add(1); return nil }).Since(time.Unix(0, 0)))
		delete(d.Events, "sent")
		s := open(t, db, d)
		time.Sleep(time.Minute)
		lags, err := s.Lag(t.Context())
		assert.NoError(t, err)
		for _, view := range []string{"awaited", "batched", "single", "goferry:route:r"} {
			assert.DeepEqual(t, fmt.Sprint(view, lags[view].Pending+lags[view].Parked > 0), fmt.Sprint(view, true))
		}
		assert.DeepEqual(t, calls.Load(), 0)
		assert.ErrorIs(t, assert.Err(s.History(t.Context(), "a", 0, 1)), backends.ErrUndecodable)
		assert.DeepEqual(t, submit(t, s, "a", 2, Deposit{1}, nil).Status, projected.Committed)
	})
}
