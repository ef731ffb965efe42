package apitest_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/schedule"
)

// partner is the receiver of a subscription. It counts the calls, and the entries of those that succeed.
type partner struct {
	serve func(ctx context.Context, entries []Entry) error

	mu     sync.Mutex
	counts partnerCounts // guarded by mu
}

type partnerCounts struct {
	calls, running, most, failed int
	keys                         []string // of the delivered entries, in order
}

func partnerTaking(d time.Duration) *partner {
	return &partner{serve: func(ctx context.Context, _ []Entry) error { return schedule.Sleep(ctx, d) }}
}

func (p *partner) call(ctx context.Context, entries []Entry) error {
	p.mu.Lock()
	p.counts.calls++
	p.counts.running++
	p.counts.most = max(p.counts.most, p.counts.running)
	p.mu.Unlock()

	err := p.serve(ctx, entries)

	p.mu.Lock()
	defer p.mu.Unlock()

	p.counts.running--
	if err != nil {
		p.counts.failed++
		return err
	}
	for _, entry := range entries {
		p.counts.keys = append(p.counts.keys, entry.Key)
	}
	return nil
}

func (p *partner) seen() partnerCounts {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.counts
}

// delivered counts the entries whose keys have a prefix.
func (p *partner) delivered(prefix string) (entries int) {
	for _, key := range p.seen().keys {
		if strings.HasPrefix(key, prefix) {
			entries++
		}
	}
	return entries
}

func (p *partner) single() goferry.View[Event] {
	return goferry.Subscription("v", func(ctx context.Context, entry Entry) error { return p.call(ctx, []Entry{entry}) })
}

func (p *partner) batched() goferry.View[Event] { return goferry.BatchSubscription("v", p.call) }

type partnerView = func(*partner) goferry.View[Event]

func withBothSubscriptions(t *testing.T, test func(t *testing.T, db goferry.DB, view partnerView)) {
	t.Parallel()

	for name, view := range map[string]partnerView{"single": (*partner).single, "batched": (*partner).batched} {
		t.Run(name, func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, db goferry.DB) { test(t, db, view) })
		})
	}
}

// depositToKeys writes one entry to each of n keys, with a pause after each.
func depositToKeys(t *testing.T, s *Bank, prefix string, n int, pause time.Duration) {
	for i := range n {
		submit(t, s, fmt.Sprint(prefix, i), "id", Deposit{1}, nil)
		time.Sleep(pause)
	}
}

func TestBoundedHandlerCalls_MaxCallsCoversNewEntriesBacklogsAndRetries(t *testing.T) {
	withBothSubscriptions(t, func(t *testing.T, db goferry.DB, view partnerView) {
		depositToKeys(t, open(t, db, bank()), "old", 40, 0)

		var calls atomic.Int64
		p := &partner{serve: func(context.Context, []Entry) error {
			time.Sleep(7 * time.Second)
			if calls.Add(1)%5 == 0 {
				return errBroken
			}
			return nil
		}}
		s := open(t, slow(db, 1), bank(view(p).MaxCalls(2)))
		depositToKeys(t, s, "new", 40, time.Second)
		settle(t, s)

		assert.Equal(t, p.seen().most, 2)
		assert.Equal(t, p.delivered(""), 80)
	})
}

func TestBoundedHandlerCalls_WaitingForATurnCutsOffNoCall(t *testing.T) {
	withBothSubscriptions(t, func(t *testing.T, db goferry.DB, view partnerView) {
		p := partnerTaking(55 * time.Second)
		s := open(t, db, bank(view(p).MaxCalls(1)))
		depositToKeys(t, s, "key", 8, 10*time.Second)
		settle(t, s)

		assert.Equal(t, p.seen().failed, 0)
		assert.Equal(t, p.delivered(""), 8)
		assert.NoError(t, s.Live())
	})
}

func TestBoundedHandlerCalls_ACallThatIgnoresItsContextKeepsItsTurn(t *testing.T) {
	withBothSubscriptions(t, func(t *testing.T, db goferry.DB, view partnerView) {
		answer := make(chan struct{})
		p := &partner{serve: func(ctx context.Context, _ []Entry) error {
			deadline, _ := ctx.Deadline()
			assert.Equal(t, time.Until(deadline), time.Minute)

			<-answer
			return nil
		}}
		s := open(t, db, bank(view(p).MaxCalls(1)))
		depositToKeys(t, s, "key", 4, time.Minute)
		assert.Equal(t, p.seen().calls, 1)
		assert.ErrorContains(t, s.Live(), `view "v"`)

		close(answer)
		settle(t, s)
		assert.Equal(t, p.delivered(""), 4)
	})
}

func TestMaxCallsIsPerProcessAndRepeatsNothing(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		writer, idle := partnerTaking(3*time.Second), partnerTaking(3*time.Second)
		open(t, slow(db, 1), bank(idle.single().MaxCalls(4)))
		s := open(t, slow(db, 2), bank(writer.single().MaxCalls(4)))

		depositToKeys(t, s, "key", 300, 0)
		settle(t, s)

		assert.Equal(t, writer.seen().most, 4)
		assert.Equal(t, idle.seen().most, 4)
		assert.Equal(t, writer.seen().calls+idle.seen().calls, 300)
	})
}

func TestMaxCallsDoesNotShrinkBatches(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		p := partnerTaking(5 * time.Second)
		s := open(t, db, bank(p.batched().MaxCalls(1)))

		depositToKeys(t, s, "first", 1, time.Second)
		depositToKeys(t, s, "key", 300, 10*time.Millisecond)
		settle(t, s)

		assert.Equal(t, p.seen().calls, 2)
	})
}

func TestMaxCallsLeavesConcurrencyInForce(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		p := partnerTaking(time.Millisecond)
		s := open(t, db, bank(p.single().Concurrency(2).MaxCalls(10)))
		arrange.AwaitFirstSweep()

		depositToKeys(t, s, "key", 20, 0)
		settle(t, s)

		assert.Equal(t, p.seen().most, 2)
	})
}

func TestMaxCallsDoesNotCountTheCheckpointOfANewEntry(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		slowCheckpoints := faults.Plan{Clear: faults.Mix{Latency: faults.Latency{Min: time.Second, Max: time.Second}}}
		p := partnerTaking(0)
		s := open(t, goferry.WithFaults(db, faults.New(slowCheckpoints)), bank(p.single().MaxCalls(1)))
		arrange.AwaitFirstSweep()

		depositToKeys(t, s, "key", 5, 0)
		synctest.Wait()

		assert.Equal(t, p.delivered(""), 5)
	})
}

// Keys that hang take all turns with each retry. The entries that have arrived meanwhile go before the next retry.
func TestMaxCallsDeliversHealthyKeysBetweenCallsThatHang(t *testing.T) {
	for _, limit := range []int{1, 4} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, db goferry.DB) {
				var healed atomic.Bool
				p := &partner{serve: func(ctx context.Context, entries []Entry) error {
					if strings.HasPrefix(entries[0].Key, "hangs") && !healed.Load() {
						return schedule.Sleep(ctx, time.Hour)
					}
					return schedule.Sleep(ctx, 100*time.Millisecond)
				}}
				s := open(t, db, bank(p.single().MaxCalls(limit)))
				depositToKeys(t, s, "hangs", 4, 0)

				// A round lasts as long as one attempt for each of the four keys, and the healthy calls.
				const perRound = 20
				pause := 5 * time.Minute / time.Duration(limit*perRound)
				for round := range 4 {
					depositToKeys(t, s, fmt.Sprint("round", round, "-"), perRound, pause)
					if round > 0 {
						assert.Equal(t, p.delivered(fmt.Sprint("round", round-1)), perRound)
					}
				}

				healed.Store(true)
				depositToKeys(t, s, "after", 150, time.Second)
				assert.Equal(t, p.delivered(""), 4+4*perRound+150)
			})
		})
	}
}

// A retry of the ten dead keys makes up to 19 calls.
func TestMaxCallsDeliversHealthyKeysBetweenTheHalvesOfARetry(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		isDead := func(entry Entry) bool { return strings.HasPrefix(entry.Key, "dead") }
		p := &partner{serve: func(ctx context.Context, entries []Entry) error {
			if slices.ContainsFunc(entries, isDead) {
				return cmp.Or(schedule.Sleep(ctx, 4*time.Second), errBroken)
			}
			return nil
		}}
		s := open(t, db, bank(p.batched().MaxCalls(1)))
		depositToKeys(t, s, "dead", 10, 0)
		time.Sleep(80 * time.Second)

		// Between two halves there are at most five calls. A retry that was queued earlier may add as many.
		for i := range 10 {
			before := p.seen().failed
			depositToKeys(t, s, fmt.Sprint("live", i), 1, 0)
			for p.delivered("live") <= i {
				time.Sleep(time.Second)
				if p.seen().failed-before > 10 {
					t.Fatalf("entry %d has waited for more than ten calls", i)
				}
			}
		}
		assert.Equal(t, p.seen().most, 1)
	})
}

func TestBoundedHandlerCalls_NewEntriesCutOffNoHalfOfABatchThatFailsOnce(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var calls atomic.Int64
		p := &partner{serve: func(ctx context.Context, _ []Entry) error {
			if calls.Add(1) == 1 {
				return cmp.Or(schedule.Sleep(ctx, 15*time.Second), errBroken)
			}
			return schedule.Sleep(ctx, 20*time.Second)
		}}
		s := open(t, db, bank(p.batched().MaxCalls(1)))

		depositToKeys(t, s, "first", 8, 0)
		depositToKeys(t, s, "later", 10, 10*time.Second)
		settle(t, s)

		assert.Equal(t, p.seen().failed, 1)
		assert.Equal(t, p.delivered(""), 18)
	})
}

func TestMaxCallsLetsNewEntriesPassABacklog(t *testing.T) {
	for name, test := range map[string]struct{ limit, keys, entries int }{
		"of many keys": {limit: 2, keys: 100, entries: 1},
		"of one key":   {limit: 1, keys: 1, entries: 100},
	} {
		t.Run(name, func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, db goferry.DB) {
				old := open(t, db, bank())
				for i := range test.keys * test.entries {
					submit(t, old, fmt.Sprint("old", i%test.keys), i, Deposit{1}, nil)
				}

				p := partnerTaking(2 * time.Second)
				s := open(t, db, bank(p.single().MaxCalls(test.limit)))
				time.Sleep(10 * time.Second)
				depositToKeys(t, s, "new", 5, 0)
				settle(t, s)

				firstThird := strings.Join(p.seen().keys[:35], " ")
				assert.Equal(t, strings.Count(firstThird, "new"), 5)
			})
		})
	}
}

func TestOpenRejectsAnInvalidMaxCalls(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		p := partnerTaking(0)

		_, err := goferry.Open(t.Context(), db, bank(p.single().MaxCalls(-1)))
		assert.ErrorContains(t, err, "negative MaxCalls")

		_, err = goferry.Open(t.Context(), db, bank(goferry.AwaitedView("v", p.call).MaxCalls(1)))
		assert.ErrorContains(t, err, "cannot have MaxCalls")
	})
}

func TestADroppedSubscriptionWithABacklogStops(t *testing.T) {
	withBothSubscriptions(t, func(t *testing.T, db goferry.DB, view partnerView) {
		p := partnerTaking(200 * time.Millisecond)
		old := open(t, db, bank(view(p).Concurrency(1)))
		depositToKeys(t, old, "history", 50, 0)
		settle(t, old)

		// The old process knows these keys only from its scans, so it has to read them.
		current := open(t, db, bank())
		depositToKeys(t, current, "backlog", 200, 0)
		time.Sleep(6 * time.Second)
		assert.Must(t, current.DropView(t.Context(), "v"))
		time.Sleep(time.Second)
		calls := p.seen().calls

		time.Sleep(2 * time.Minute)
		assert.Equal(t, p.seen().calls, calls)
		assert.Equal(t, p.delivered("history"), 50)
		assert.ErrorContains(t, old.Health(t.Context(), time.Hour), "no longer registered")
	})
}
