package relay

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/schedule"
)

// post is a running courier without a sweeper. A letter is recorded as its destination and offset, such as "a0".
type post struct {
	*Courier
	t     *testing.T
	stop  func()
	tried journal // every letter that was submitted, also in vain

	mu     sync.Mutex
	faults map[string]func(context.Context) error // guarded by mu; by destination
}

func fails(context.Context) error { return errDown }

func hangs(ctx context.Context) error { return schedule.Sleep(ctx, time.Hour) }

func startPost(t *testing.T) *post { return startPostOf(t, envelope.MessagesView) }

func startPostOf(t *testing.T, view string) *post {
	p := &post{t: t, faults: map[string]func(context.Context) error{}}
	p.Courier = NewCourier(newStore(t, view), Mail{View: view, Letters: messageLetters, Submit: p.submit})

	ctx, cancel := context.WithCancel(t.Context())
	wait := p.Start(ctx)
	p.stop = func() {
		cancel()
		wait()
	}
	t.Cleanup(p.stop)
	return p
}

func (p *post) submit(ctx context.Context, letters []Letter) (int, error) {
	for _, letter := range letters {
		p.tried.add(fmt.Sprint(letter.To, letter.Offset))
	}

	p.mu.Lock()
	fault := p.faults[letters[0].To]
	p.mu.Unlock()

	if fault != nil {
		if err := fault(ctx); err != nil {
			return 0, err
		}
	}
	return len(letters), nil
}

// setFault makes fault run before each later send to a destination. With nil the destination is healthy.
func (p *post) setFault(to string, fault func(context.Context) error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults[to] = fault
}

// commit appends one entry to key for each letter of destinations, with a message to that letter.
func (p *post) commit(key, destinations string) {
	var entries []*envelope.Entry
	for _, to := range destinations {
		entries = append(entries, messagesTo(string(to), 1))
	}
	p.commitEntries(key, entries...)
}

func (p *post) commitEntries(key string, entries ...*envelope.Entry) {
	_, stored := appendEntries(p.t, p.store, key, entries...)
	Couriers{p.Courier}.Committed(key, stored)
}

func messagesTo(to string, n int) *envelope.Entry {
	return &envelope.Entry{Messages: slices.Repeat([]envelope.Message{{To: to}}, n)}
}

// sweep delivers key from its checkpoint, as the sweeper does.
func (p *post) sweep(key string) error {
	_, err := p.View().Project(p.store, p.t.Context(), key, readLog(p.t, p.store, key))
	return err
}

// wantTried checks the letters that were submitted since the last call, in order within each destination.
func (p *post) wantTried(want string) {
	p.t.Helper()
	synctest.Wait()
	got := strings.Fields(p.tried.take())
	slices.SortStableFunc(got, func(a, b string) int { return strings.Compare(a[:1], b[:1]) })
	assert.Equal(p.t, strings.Join(got, " "), want)
}

func (p *post) knownSenders() int {
	p.Courier.mu.Lock()
	defer p.Courier.mu.Unlock()
	return len(p.senders)
}

func TestAPromptDeliveryLeavesNothingBehind(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.commit("k", "aba")
		assert.Equal(t, Couriers{p.Courier}.Busy(), true)

		assert.NoError(t, p.sweep("k"))
		assert.Equal(t, Couriers{p.Courier}.Busy(), false)
		assert.Equal(t, p.knownSenders(), 0)
		assert.Equal(t, len(p.destinations), 0)

		pass(time.Hour)
		p.wantTried("a0 a2 b1")
	})
}

func TestTheCheckpointStopsAtTheFirstUndeliveredLetter(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.setFault("b", fails)
		p.setFault("c", func(ctx context.Context) error {
			time.Sleep(time.Millisecond)
			return context.Canceled
		})
		p.commit("k", "abca")

		assert.ErrorIs(t, p.sweep("k"), errDown)
		assert.Equal(t, readLog(t, p.store, "k").Marks[0].Shown, 1)
	})
}

func TestNoLetterPassesAnEntryWhoseLettersAreUnknown(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.mail.Letters = func(key string, row envelope.Row) ([]Letter, error) {
			if row.Pos == 1 {
				return nil, errDown
			}
			return messageLetters(key, row)
		}
		p.commit("k", "abc")

		pass(minStuckAfter)
		p.wantTried("a0")
		assert.Equal(t, p.Busy(), false)

		assert.ErrorIs(t, p.sweep("k"), errDown)
		assert.Equal(t, readLog(t, p.store, "k").Marks[0].Shown, 1)
		p.wantTried("a0")
	})
}

func TestAPanicInASendIsAnError(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.setFault("a", func(context.Context) error { panic("tracer") })
		p.commit("k", "ab")

		assert.Equal(t, strings.Contains(fmt.Sprint(p.sweep("k")), "tracer"), true)
	})
}

func TestADetourServesTheOtherDestinationsOfABlockedSender(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.setFault("a", fails)
		p.commit("k", "a")
		assert.ErrorIs(t, p.sweep("k"), errDown)
		synctest.Wait()
		p.tried.take()

		// The letters for the blocked destination keep their order, so the sweeper sends them.
		p.commit("k", "bab")
		p.wantTried("b1 b3")
		p.commit("k", "b")
		p.wantTried("b4")
		assert.Equal(t, p.Busy(), false)

		pass(time.Minute)
		p.wantTried("")

		p.setFault("a", nil)
		assert.NoError(t, p.sweep("k"))
		p.wantTried("a0 a2 b1 b3 b4")
		assert.Equal(t, p.knownSenders(), 0)
	})
}

func TestADetourBeginsWhenASenderMakesNoProgress(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.commit("k", "ab")

		pass(minStuckAfter - 1)
		p.wantTried("")
		pass(1)
		p.wantTried("a0 b1")
		assert.Equal(t, p.Busy(), false)

		pass(forgetIdleAfter)
		p.wantTried("")
		assert.Equal(t, p.knownSenders(), 0)
	})
}

func TestNoDetourRepeatsWhatAnotherProcessIsDelivering(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.commit("k", "ab")

		moveCheckpoint(t, p.store, "k", backends.Move{Shown: 1})
		pass(minStuckAfter)
		assert.Equal(t, p.Busy(), true)

		moveCheckpoint(t, p.store, "k", backends.Move{Shown: 2})
		pass(minStuckAfter)
		assert.Equal(t, p.Busy(), false)
		assert.Equal(t, p.knownSenders(), 0)
		p.wantTried("")
	})
}

func TestASenderInAMovingQueueGetsNoDetourUntilItMayBeTakenOver(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.commit("waiting", "w")

		const step = minStuckAfter / 2
		for range takeoverAfter / step {
			assert.Equal(t, strings.Contains(p.tried.take(), "w"), false)
			p.commit("served", "s")
			assert.NoError(t, p.sweep("served"))
			pass(step)
		}
		assert.Equal(t, strings.Contains(p.tried.take(), "w"), true)
	})
}

func TestADetourRetriesAQueueWithADoublingBackoff(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.setFault("b", fails)
		p.commit("k", "abb")
		pass(minStuckAfter)
		p.wantTried("a0 b1 b2")

		for backoff := minBackoff; backoff < 4*maxBackoff; backoff *= 2 {
			pass(min(backoff, maxBackoff) - time.Millisecond)
			p.wantTried("")
			pass(time.Millisecond)
			p.wantTried("b1 b2")
		}

		p.setFault("b", nil)
		p.commit("k", "ab")
		p.wantTried("a3")
		pass(maxBackoff)
		p.wantTried("b1 b2 b4")
		pass(time.Hour)
		p.wantTried("")
	})
}

func TestADetourSendsEachLetterOfSeveralPagesOnceAndInOrder(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.setFault("b", fails)
		p.commit("k", "b"+strings.Repeat("a", 2*detourPageSize)+"b")

		var toA []string
		for offset := 1; offset <= 2*detourPageSize; offset++ {
			toA = append(toA, fmt.Sprint("a", offset))
		}
		pass(minStuckAfter)
		p.wantTried(strings.Join(toA, " ") + " b0")

		p.setFault("b", nil)
		pass(time.Hour)
		p.wantTried(fmt.Sprint("b0 b", 2*detourPageSize+1))
	})
}

func TestADetourKeepsTheOrderOfASlowQueue(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		resume := make(chan struct{})
		p.setFault("a", func(context.Context) error {
			<-resume
			return nil
		})
		p.commit("k", "a")
		pass(minStuckAfter)
		p.wantTried("a0")

		p.commit("k", "ab")
		pass(minStuckAfter)
		p.wantTried("b2")

		// The letters for a destination count as in transit until it is found to hang.
		assert.Equal(t, p.Busy(), true)
		pass(2 * minSilence)
		assert.Equal(t, p.Busy(), false)

		close(resume)
		p.wantTried("a1")
	})
}

func TestADetourStartsOverAfterAFailover(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		leases := make(chan Lease, 2)
		p.mail.Submit = func(ctx context.Context, letters []Letter) (int, error) {
			leases <- letters[0].Lease
			return p.submit(ctx, letters)
		}
		p.commit("k", "a")
		pass(minStuckAfter)
		p.wantTried("a0")

		lease := <-leases
		lease.Witness().Refute()
		assert.Equal(t, lease.Expired(), true)

		p.commit("k", "a")
		p.wantTried("a0 a1")
		assert.Equal(t, (<-leases).Expired(), false)
	})
}

func TestADetourResumesOnlyInTheLogThatItHasRead(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		_, stored := appendEntries(t, p.store, "k", emptyEntries(3)...)
		now := time.Now().UnixMicro()

		tests := []struct {
			name   string
			detour detour
			shown  int64
			want   bool
		}{
			{"the same entry", detour{next: 2, lastID: "1", lastTime: now}, 1, true},
			{"the last entry", detour{next: 3, lastID: "2", lastTime: now}, 0, true},
			{"another ID", detour{next: 2, lastID: "other", lastTime: now}, 0, false},
			{"another time", detour{next: 2, lastID: "1", lastTime: now - 1}, 0, false},
			{"a shorter log", detour{next: 4, lastID: "3", lastTime: now}, 0, false},
			{"passed by the checkpoint", detour{next: 2, lastID: "1", lastTime: now}, 2, false},
		}
		for _, test := range tests {
			got, err := p.canResume(t.Context(), "k", test.detour, backends.Mark{Behind: true, Shown: test.shown}, stored.Len)
			if got != test.want || err != nil {
				t.Errorf("%s: got %t and error %v, want %t", test.name, got, err, test.want)
			}
		}
	})
}

func TestASilentDestinationGetsNoMoreLetters(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		toA := []Letter{{Message: envelope.Message{To: "a"}}}
		toOtherService := []Letter{{Message: envelope.Message{To: "a"}, Service: "other"}}

		ctx, cancel := context.WithCancel(t.Context())
		p.setFault("a", hangs)
		go p.send(ctx, toA)
		pass(minSilence)
		p.setFault("a", nil)

		// An answer to another letter begins the wait again.
		assert.NoError(t, assert.Err(p.send(t.Context(), toA)))
		pass(minSilence)
		p.setFault("a", fails)
		assert.ErrorIs(t, assert.Err(p.send(t.Context(), toA)), errDown)

		pass(1)
		p.setFault("a", nil)
		assert.ErrorIs(t, assert.Err(p.send(t.Context(), toA)), errSilent)
		assert.NoError(t, assert.Err(p.send(t.Context(), toOtherService)))

		cancel()
		synctest.Wait()
		assert.NoError(t, assert.Err(p.send(t.Context(), toA)))
	})
}

func TestAFanOutUsesOnlyItsShareOfTheSlots(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		resume := make(chan struct{})
		entry := &envelope.Entry{}
		for i := range maxSending + 1 {
			entry.Messages = append(entry.Messages, envelope.Message{To: fmt.Sprint(i)})
			p.setFault(fmt.Sprint(i), func(context.Context) error {
				<-resume
				return nil
			})
		}
		p.commitEntries("fan", entry)
		go p.sweep("fan")
		synctest.Wait()
		assert.Equal(t, len(strings.Fields(p.tried.take())), maxFanOut)

		p.commit("single", "a")
		assert.NoError(t, p.sweep("single"))
		p.wantTried("a0")

		close(resume)
		synctest.Wait()
		assert.Equal(t, len(strings.Fields(p.tried.take())), maxSending+1-maxFanOut)
	})
}

func TestAStoppedCourierForgetsItsSenders(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.setFault("a", hangs)
		p.commit("k", "a")
		pass(minStuckAfter)
		p.wantTried("a0")

		p.stop()
		p.commit("k", "b")
		assert.Equal(t, p.Busy(), false)
		assert.Equal(t, p.knownSenders(), 0)

		pass(time.Hour)
		p.wantTried("")
	})
}
