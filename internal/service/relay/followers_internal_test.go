package relay

import (
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
)

// signalled takes a signal from a reader's channel, and reports whether there was one.
func signalled(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

func TestFollowersAreSignalledOnceForEachLength(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := NewFollowers(newStore(t, "view"))
		signal, leave := f.Join("k")
		defer leave()

		tests := []struct {
			key    string
			length int64
			want   bool
		}{
			{"k", 0, true},
			{"k", 0, false},
			{"other", 1, false},
			{"k", 1, true},
			{"k", unknownLength, true},
			{"k", unknownLength, true},
		}
		for i, test := range tests {
			f.Notify(test.key, test.length)
			if got := signalled(signal); got != test.want {
				t.Errorf("notification %d: got signal %t, want %t", i, got, test.want)
			}
		}
	})
}

func TestTheReadersOfAKeyShareOnePoll(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		store := &watchedStore{Store: newStore(t, "view"), calls: &journal{}}
		f := NewFollowers(store)
		first, leaveFirst := f.Join("k")
		second, leaveSecond := f.Join("k")

		pass(minPollInterval)
		assert.Equal(t, store.calls.take(), "read")
		assert.Equal(t, signalled(first) && signalled(second), true)

		leaveFirst()
		appendEntries(t, store.Store, "k", &envelope.Entry{})
		pass(minPollInterval)
		assert.Equal(t, store.calls.take(), "read")
		assert.Equal(t, signalled(first), false)
		assert.Equal(t, signalled(second), true)

		leaveSecond()
		pass(time.Minute)
		assert.Equal(t, store.calls.take(), "")
		assert.Equal(t, len(f.keys), 0)
	})
}

func TestAnIdleKeyIsPolledLessOften(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		store := &watchedStore{Store: newStore(t, "view"), calls: &journal{}}
		f := NewFollowers(store)
		_, leave := f.Join("k")
		defer leave()

		pollsDuring := func(d time.Duration) int {
			store.calls.take()
			pass(d)
			return strings.Count(store.calls.take(), "read")
		}

		assert.Equal(t, pollsDuring(20*minPollInterval), 20)
		pass(time.Minute)
		assert.Equal(t, pollsDuring(10*maxPollInterval), 10)

		appendEntries(t, store.Store, "k", &envelope.Entry{})
		pass(maxPollInterval)
		assert.Equal(t, pollsDuring(10*minPollInterval), 10)
	})
}

func TestEveryFailedPollSignalsTheReaders(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		store := &watchedStore{Store: newStore(t, "view"), calls: &journal{}}
		store.down.Store(true)
		signal, leave := NewFollowers(store).Join("k")
		defer leave()

		for range 2 {
			pass(minPollInterval)
			assert.Equal(t, signalled(signal), true)
		}
	})
}
