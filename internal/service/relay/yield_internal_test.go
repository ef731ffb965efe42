package relay

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/fair"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// makeLate reports enough late commands to p, and returns it.
func makeLate(p *Pressure) *Pressure {
	for key := range lateKeys {
		p.Late(fmt.Sprint(key))
	}
	return p
}

func TestWhenCommandsAreLate(t *testing.T) {
	const quick = 10 * time.Millisecond
	for name, test := range map[string]struct {
		quickest, usual, slow time.Duration
		slowEvery             int
		slowKeys              int
		want                  bool
	}{
		"every second one is slow":  {quick, time.Second, quick + LateAfter, 2, 100, true},
		"every eighth one is slow":  {quick, time.Second, time.Minute, 8, 8, true},
		"every tenth one is slow":   {quick, time.Second, time.Minute, 10, 100, false},
		"only seven keys are slow":  {quick, time.Second, time.Minute, 2, 7, false},
		"they are not slow enough":  {quick, time.Second, LateAfter, 2, 100, false},
		"the store was never quick": {3 * time.Second, 4 * time.Second, 4 * time.Second, 2, 100, false},
		"the others are quick":      {quick, quickMargin, time.Minute, 2, 100, false},
	} {
		t.Run(name, func(t *testing.T) {
			assert.InBubble(t, func(t *testing.T) {
				var p Pressure
				p.Committed("first", test.usual)
				p.Committed("second", test.quickest)
				for i := range 1000 {
					if i%test.slowEvery == 0 {
						p.Committed(fmt.Sprint(i/test.slowEvery%test.slowKeys), test.slow)
					} else {
						p.Committed("other", test.usual)
					}
				}
				assert.Equal(t, p.sinceLate() == 0, test.want)
			})
		})
	}
}

// Law CommandsComeFirst.
func TestAGateWidensOnceCommandsArePrompt(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		const callers = 100
		l := newLimiter(2)
		l.pressure = makeLate(new(Pressure))

		var inFlight atomic.Int64
		var load sync.WaitGroup
		t.Cleanup(load.Wait)
		for range callers {
			load.Go(func() {
				for t.Context().Err() == nil {
					slot, _ := l.enter(t.Context()) // It fails only when the test is over.
					inFlight.Add(1)
					time.Sleep(300 * time.Millisecond)
					inFlight.Add(-1)
					l.leave(slot)
				}
			})
		}

		time.Sleep(time.Second)
		for _, want := range []int64{2, 4, 8, 16, 32, callers} {
			synctest.Wait()
			assert.Equal(t, inFlight.Load(), want)
			time.Sleep(widenEvery)
		}

		makeLate(l.pressure)
		time.Sleep(time.Second)
		synctest.Wait()
		assert.Equal(t, inFlight.Load(), 2)
	})
}

// fill takes every slot of g with a call that hangs.
func fill(t *testing.T, l *limiter) {
	for range l.limit {
		assert.Must(t, assert.Err(l.enter(t.Context())))
	}
}

func TestCallsThatHangDoNotCloseAGate(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := newLimiter(2)
		l.pressure = makeLate(new(Pressure))
		fill(t, l)

		ctx, cancel := context.WithTimeout(t.Context(), LateAfter+time.Millisecond)
		defer cancel()
		assert.NoError(t, assert.Err(l.enter(ctx)))
	})
}

// Law CommandsComeFirst: the limiters are full, and stay so for longer than the visit lasts.
func TestWhichCallsWaitAtAGate(t *testing.T) {
	commit := func(p *process) { p.commit(1) }
	commitEarlier := func(p *process) {
		p.commit(1)
		time.Sleep(heartbeatInterval)
	}
	commitForASlowHandler := func(p *process) {
		p.commit(1)
		p.handle = func(context.Context) error {
			time.Sleep(1200 * time.Millisecond)
			return nil
		}
	}

	for name, test := range map[string]struct {
		view    string
		prepare func(*process)
		err     error
		calls   string
	}{
		"a prompt delivery does not": {"mail", commit, nil, "handle:0-0 move:1"},
		"a late message does not":    {envelope.MessagesView, commitEarlier, nil, "read entries handle:0-0 move:1"},
		"a heartbeat does":           {"mail", commitForASlowHandler, nil, "handle:0-0 move:1"},
		"a claim does":               {"mail", commitEarlier, projected.ErrBehind, ""},
		"a read does":                {"mail", func(p *process) { p.commitElsewhere(1) }, projected.ErrBehind, ""},
	} {
		t.Run(name, func(t *testing.T) {
			assert.InBubble(t, func(t *testing.T) {
				p := newProcess(t, test.view)
				test.prepare(p)

				p.YieldTo(makeLate(new(Pressure)))
				fill(t, p.catchUp)
				fill(t, p.heartbeats)

				ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
				defer cancel()
				assert.ErrorIs(t, p.visitWith(ctx), test.err)
				assert.Equal(t, p.calls.take(), test.calls)
			})
		})
	}
}

func TestAProcessThatHasYieldedWatchesAFailedKeyBeforeItRetries(t *testing.T) {
	for sinceLate, waits := range map[time.Duration]bool{rereadTime - time.Second: true, rereadTime: false} {
		synctest.Test(t, func(t *testing.T) {
			p := newProcess(t, "mail")
			_, stored := appendEntries(t, p.shared, "k", emptyEntries(1)...)
			assert.Must(t, assert.Err(p.shared.Move(t.Context(), "k", stored.Marks[0], backends.Move{Stall: "down"})))

			p.YieldTo(makeLate(new(Pressure)))
			time.Sleep(sinceLate)
			if waits {
				p.wantVisit(projected.ErrBehind, "read")
				time.Sleep(takeoverAfter)
			}
			p.wantVisit(nil, "read move:0 entries handle:0-0 move:1")
		})
	}
}

func TestMessagesSendNoHeartbeatsWhileCommandsAreLate(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, envelope.MessagesView)
		p.YieldTo(makeLate(new(Pressure)))
		p.handle = func(ctx context.Context) error {
			return schedule.Sleep(ctx, 3*heartbeatInterval)
		}

		p.commit(1)
		p.wantVisit(nil, "handle:0-0 move:1")
	})
}

// Law CommandsComeFirst.
func TestADetourWaitsAtItsGate(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		c := NewCourier(newStore(t, envelope.MessagesView), Messages(nil))
		c.YieldTo(makeLate(new(Pressure)))
		fill(t, c.detourReads)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		assert.ErrorIs(t, assert.Err(c.makeDetour(ctx, "k", &sender{})), context.DeadlineExceeded)
	})
}

// One key at a time is delivered, and "b" has become late when "c" is committed.
func TestAYieldingSweeperServesNewKeysFirst(t *testing.T) {
	for yielding, want := range map[bool]string{false: "a b c", true: "a c b"} {
		synctest.Test(t, func(t *testing.T) {
			var order journal
			put := func(_ envelope.Store, _ context.Context, key string, rows []envelope.Row) []error {
				order.add(key)
				time.Sleep(800 * time.Millisecond)
				return make([]error, len(rows))
			}
			store := newStore(t, "mail")
			r := New(store, projected.Tail("mail", put).Strict())
			r.Sweeper.Isolate = true
			r.Sweeper.Concurrency = 1

			ctx := fair.WithOptions(t.Context(), r.Sweeper, fair.Options{Yielding: func() bool { return yielding }})
			go func() { _ = r.Sweeper.Run(ctx) }() // It ends only with its context.

			commitAfter := func(pause time.Duration, key string) {
				time.Sleep(pause)
				before, stored := appendEntries(t, store, key, emptyEntries(1)...)
				r.Committed(key, before, stored)
			}
			commitAfter(time.Millisecond, "a")
			commitAfter(time.Millisecond, "b")
			commitAfter(700*time.Millisecond, "c")

			time.Sleep(5 * time.Second)
			assert.Equal(t, order.take(), want)
		})
	}
}
