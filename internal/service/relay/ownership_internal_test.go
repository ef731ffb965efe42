package relay

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// watchedStore records the calls that a relay makes.
type watchedStore struct {
	envelope.Store
	calls     *journal
	down      atomic.Bool // Reads fail.
	afterRead func()      // runs once, before the next read returns
}

func (s *watchedStore) Read(ctx context.Context, key string) (envelope.Log, error) {
	s.calls.add("read")
	if s.down.Load() {
		return envelope.Log{}, errDown
	}

	log, err := s.Store.Read(ctx, key)
	if hook := s.afterRead; hook != nil {
		s.afterRead = nil
		hook()
	}
	return log, err
}

func (s *watchedStore) Entries(ctx context.Context, key string, from, to int64) iter.Seq2[envelope.Row, error] {
	s.calls.add("entries")
	return s.Store.Entries(ctx, key, from, to)
}

func (s *watchedStore) Move(ctx context.Context, key string, from backends.Mark, move backends.Move) (backends.Mark, error) {
	s.calls.add(fmt.Sprint("move:", move.Shown))
	return s.Store.Move(ctx, key, from, move)
}

// process is a relay whose visits to the key "k" the test makes itself.
type process struct {
	*Relay
	t       *testing.T
	shared  envelope.Store // Calls to it are not recorded.
	watched *watchedStore
	calls   journal // to the store and the handler
	handle  func(ctx context.Context) error
}

func newProcess(t *testing.T, view string) *process {
	p := &process{t: t, shared: newStore(t, view), handle: func(context.Context) error { return nil }}
	p.watched = &watchedStore{Store: p.shared, calls: &p.calls}

	put := func(_ envelope.Store, ctx context.Context, _ string, rows []envelope.Row) []error {
		p.calls.add("handle:" + rows[0].ID + "-" + rows[len(rows)-1].ID)
		errs := make([]error, len(rows))
		errs[0] = p.handle(ctx)
		return errs
	}
	p.Relay = New(p.watched, projected.Tail(view, put).Strict())
	return p
}

// commit appends n entries, and tells the relay.
func (p *process) commit(n int) {
	before, stored := appendEntries(p.t, p.shared, "k", emptyEntries(n)...)
	p.Committed("k", before, stored)
}

// commitElsewhere appends n entries, as another process would.
func (p *process) commitElsewhere(n int) {
	appendEntries(p.t, p.shared, "k", emptyEntries(n)...)
}

// visit does what the sweeper does with a key.
func (p *process) visit() error { return p.visitWith(p.t.Context()) }

func (p *process) visitWith(ctx context.Context) error {
	stored, err := p.read(p.watched, ctx, "k")
	if err != nil || !p.view.Pending(stored.Log) {
		return err
	}
	_, err = p.project(p.watched, ctx, "k", stored)
	return err
}

// wantVisit makes a visit, and checks its error and its calls.
func (p *process) wantVisit(want error, calls string) {
	p.t.Helper()
	assert.ErrorIs(p.t, p.visit(), want)
	assert.Equal(p.t, p.calls.take(), calls)
}

// scan lists the pending keys, as the sweeper does.
func (p *process) scan() (keys []string) {
	for key, err := range p.pendingKeys(p.watched, p.t.Context()) {
		assert.Must(p.t, err)
		keys = append(keys, key)
	}
	return keys
}

// runSweeper runs the sweeper until the test ends, with a single scan at the start.
func (p *process) runSweeper() {
	p.Sweeper.Every = schedule.Spaced(24 * time.Hour)
	p.Sweeper.Isolate = true

	var running sync.WaitGroup
	running.Go(func() { _ = p.Sweeper.Run(p.t.Context()) }) // It ends only with its context.
	p.t.Cleanup(running.Wait)
	arrange.AwaitFirstSweep()
}

func TestTheCommittingProcessDeliversFromMemory(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.commit(2)
		p.commit(1)
		assert.Equal(t, p.Busy(), true)

		p.wantVisit(nil, "handle:0-2 move:3")
		assert.Equal(t, p.Busy(), false)
		assert.Equal(t, len(p.claims), 0)
		assert.Equal(t, p.handed.bytes, 0)
	})
}

func TestACommitWakesTheSweeper(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.runSweeper()

		p.commit(1)
		synctest.Wait()
		assert.Equal(t, p.calls.take(), "handle:0-0 move:1")
	})
}

func TestEntriesCommittedDuringADeliveryFollowAtOnce(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		resume := make(chan struct{})
		p.handle = func(context.Context) error {
			<-resume
			return nil
		}
		p.runSweeper()

		p.commit(1)
		synctest.Wait()
		p.commit(1)
		close(resume)
		synctest.Wait()
		assert.Equal(t, p.calls.take(), "handle:0-0 move:1 handle:1-1 move:2")
	})
}

func TestEntriesThatAnotherProcessCommittedInBetweenAreRead(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.commit(1)
		p.commitElsewhere(1)
		p.commit(1)

		p.wantVisit(nil, "entries handle:0-2 move:3")
	})
}

func TestALateDeliveryFirstConfirmsItsOwnership(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.commit(1)
		pass(heartbeatInterval)

		p.wantVisit(nil, "move:0 handle:0-0 move:1")
	})
}

func TestAKeyIsTakenOverOnceItsFenceStopsChanging(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.commitElsewhere(1)
		p.wantVisit(projected.ErrBehind, "read")

		pass(takeoverAfter - 1)
		p.wantVisit(projected.ErrBehind, "read")

		// The owner's heartbeat begins the wait again.
		moveCheckpoint(t, p.shared, "k", backends.Move{})
		p.wantVisit(projected.ErrBehind, "read")
		pass(takeoverAfter - 1)
		p.wantVisit(projected.ErrBehind, "read")

		pass(1)
		p.wantVisit(nil, "read move:0 entries handle:0-0 move:1")
	})
}

func TestACommitToAnAbandonedKeyTakesItOverWithoutAScan(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.runSweeper()
		p.commitElsewhere(1)

		p.commit(1)
		pass(time.Second)
		p.commit(1)
		pass(takeoverAfter - time.Second - 1)
		assert.Equal(t, p.calls.take(), "read")

		pass(1)
		assert.Equal(t, p.calls.take(), "read move:0 entries handle:0-2 move:3")
	})
}

func TestNoProcessWaitsWhereADuplicateIsHarmlessOrUnavoidable(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, view, stall string
		age               time.Duration
		want              error
		calls             string
	}{
		{"retry", "view", "failed", 0, nil, "read move:0 entries handle:0-0 move:1"},
		{"due timers", envelope.TimersView, "", 0, nil, "read move:0 entries handle:0-0 move:1"},
		{"failed timers", envelope.TimersView, "failed", 0, nil, "read entries handle:0-0 move:1"},
		{"old message", envelope.MessagesView, "", takeoverAfter, nil, "read entries entries handle:0-0 move:1"},
		{"new message", envelope.MessagesView, "", takeoverAfter - 1, projected.ErrBehind, "read entries"},
		{"old entry", "view", "", takeoverAfter, projected.ErrBehind, "read"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.InBubble(t, func(t *testing.T) {
				p := newProcess(t, test.view)
				p.commitElsewhere(1)
				moveCheckpoint(t, p.shared, "k", backends.Move{Stall: test.stall})
				pass(test.age)

				p.wantVisit(test.want, test.calls)
			})
		})
	}
}

func TestOnlyFailedTimersAreRetriedBesideAnotherProcess(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		for view, want := range map[string]error{envelope.TimersView: nil, "view": projected.ErrBehind} {
			p := newProcess(t, view)
			p.commitElsewhere(1)
			p.commit(1)
			moveCheckpoint(t, p.shared, "k", backends.Move{Stall: "failed"})

			assert.ErrorIs(t, p.visit(), want)
		}
	})
}

func TestASlowDeliveryRenewsItsFenceEverySecond(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.handle = func(ctx context.Context) error { return schedule.Sleep(ctx, 3*heartbeatInterval+1) }
		p.commit(1)

		p.wantVisit(nil, "handle:0-0 move:0 move:0 move:0 move:1")
		pass(time.Minute)
		assert.Equal(t, p.calls.take(), "")
	})
}

func TestMessagesRoutesAndTimersSendHeartbeats(t *testing.T) {
	for _, view := range []string{envelope.MessagesView, envelope.RoutePrefix + "r", envelope.TimersView} {
		t.Run(view, func(t *testing.T) {
			assert.InBubble(t, func(t *testing.T) {
				p := newProcess(t, view)
				p.handle = func(ctx context.Context) error { return schedule.Sleep(ctx, 2*heartbeatInterval+1) }

				p.commit(1)
				p.wantVisit(nil, "handle:0-0 move:0 move:0 move:1")
			})
		})
	}
}

func TestATakeoverCancelsTheHandler(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		var handlerErr error
		p.handle = func(ctx context.Context) error {
			moveCheckpoint(t, p.shared, "k", backends.Move{})
			handlerErr = schedule.Sleep(ctx, 2*heartbeatInterval)
			return handlerErr
		}
		p.commit(1)

		assert.Equal(t, p.visit() != nil, true)
		assert.ErrorIs(t, handlerErr, context.Canceled)
		assert.Equal(t, readLog(t, p.shared, "k").Marks[0].Shown, 0)
	})
}

func TestTheLoserOfATakeoverDoesNotCallTheHandler(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.commitElsewhere(1)
		p.wantVisit(projected.ErrBehind, "read")
		pass(takeoverAfter)

		p.watched.afterRead = func() { moveCheckpoint(t, p.shared, "k", backends.Move{}) }
		assert.Equal(t, failure.IsConflict(p.visit()), true)
		assert.Equal(t, p.calls.take(), "read move:0")
	})
}

func TestACommitThatSeesAForeignFenceDropsTheCachedEntries(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.commit(1)
		moveCheckpoint(t, p.shared, "k", backends.Move{})
		p.commit(1)

		p.wantVisit(projected.ErrBehind, "read")
		assert.Equal(t, p.Busy(), false)
	})
}

func TestAClaimFromACommitDuringTheReadSurvives(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.commit(1)
		p.wantVisit(nil, "handle:0-0 move:1")

		p.watched.afterRead = func() { p.commit(1) }
		p.wantVisit(nil, "read")
		p.wantVisit(nil, "handle:1-1 move:2")
	})
}

func TestAReadThatIsOlderThanTheClaimPostponesTheKey(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.commitElsewhere(1)
		p.watched.afterRead = func() {
			moveCheckpoint(t, p.shared, "k", backends.Move{Shown: 1})
			p.commit(1)
		}

		p.wantVisit(projected.ErrBehind, "read")
		p.wantVisit(nil, "handle:1-1 move:2")
	})
}

func TestAClaimEndsWhenAnotherProcessHasDelivered(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.commitElsewhere(1)
		p.wantVisit(projected.ErrBehind, "read")

		moveCheckpoint(t, p.shared, "k", backends.Move{Shown: 1})
		p.wantVisit(nil, "read")
		assert.Equal(t, len(p.claims), 0)
	})
}

func TestAScanForgetsOnlyKeysThatAreNoLongerPending(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.commit(1)
		pass(1)
		assert.EqualSlices(t, p.scan(), []string{"k"})
		assert.Equal(t, p.Busy(), true)

		moveCheckpoint(t, p.shared, "k", backends.Move{Shown: 1})
		assert.EqualSlices(t, p.scan(), nil)
		assert.Equal(t, p.Busy(), false)

		p.scan()
		assert.Equal(t, p.handed.bytes, 0)
	})
}

func TestAWokenKeyHandsALongBacklogBackToTheSweeper(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		for backlog, want := range map[int]error{shortBacklog: nil, shortBacklog + 1: errMore} {
			p := newProcess(t, "view")
			p.commitElsewhere(backlog)
			p.commit(1)
			pass(takeoverAfter)

			assert.ErrorIs(t, p.visit(), want)
			assert.NoError(t, p.visit())
			assert.Equal(t, readLog(t, p.shared, "k").Marks[0].Behind, false)
		}
	})
}

func TestCloseDoesNotWaitForAFailingKey(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.handle = func(context.Context) error { return errDown }
		p.commit(1)

		assert.ErrorIs(t, p.visit(), errDown)
		assert.Equal(t, p.Busy(), false)

		// Progress makes it wait again.
		p.handle = func(context.Context) error {
			p.commit(1)
			return nil
		}
		assert.ErrorIs(t, p.visit(), errMore)
		assert.Equal(t, p.Busy(), true)
	})
}

func TestCloseDeliversWhatACrashHasLeft(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.runSweeper()
		p.commitElsewhere(1)
		assert.Equal(t, p.Busy(), false)

		p.Adopt(t.Context())
		polls := 0
		for ; p.Busy() && polls < 100; polls++ {
			pass(adoptedPollInterval / 2)
		}

		assert.Equal(t, polls, int(2*takeoverAfter/adoptedPollInterval)+1)
		reads := strings.Repeat("read ", int(takeoverAfter/adoptedPollInterval)+1)
		assert.Equal(t, p.calls.take(), reads+"move:0 entries handle:0-0 move:1")
	})
}

func TestCloseLeavesAnAdoptedKeyToItsLiveOwner(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		p.commitElsewhere(1)
		p.wantVisit(projected.ErrBehind, "read")
		assert.Equal(t, p.Busy(), false)

		p.Adopt(t.Context())
		assert.Equal(t, p.Busy(), true)

		moveCheckpoint(t, p.shared, "k", backends.Move{})
		p.wantVisit(projected.ErrBehind, "read")
		assert.Equal(t, p.Busy(), false)

		pass(takeoverAfter)
		assert.Equal(t, p.Busy(), true)

		p.watched.down.Store(true)
		p.wantVisit(errDown, "read")
		assert.Equal(t, p.Busy(), false)
	})
}

func TestCloseAdoptsALimitedNumberOfKeys(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "view")
		for key := range maxAdopted + 1 {
			appendEntries(t, p.shared, fmt.Sprint(key), &envelope.Entry{})
		}

		p.Adopt(t.Context())
		assert.Equal(t, len(p.claims), maxAdopted)
	})
}

// A claim would make the other processes wait for a key that this one is not going to deliver.
func TestAStoppedRelayClaimsNoKey(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := newProcess(t, "mail")
		p.commit(1)
		time.Sleep(takeoverAfter)

		p.Calls = new(Calls)
		p.Calls.Stop()
		p.wantVisit(projected.ErrBehind, "")
	})
}
