package relay

import (
	"context"
	"sync"
	"time"

	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/schedule"
)

const (
	// The interval between two polls of a followed key is the key's idle time divided by idleTimeDivisor. It is at least
	// minPollInterval and at most maxPollInterval.
	minPollInterval = time.Second
	maxPollInterval = 5 * time.Second
	idleTimeDivisor = 10

	// pollTimeout limits the read of one poll.
	pollTimeout = time.Minute
	// unknownLength stands for the length of a log before its first poll, and after a poll that has failed.
	unknownLength = -1
)

// Followers tells the readers that follow a key's log when the log may have new entries. To notice the commits of other
// processes it polls the store, with one poll for all readers of a key.
type Followers struct {
	store envelope.Store

	mu   sync.Mutex
	keys map[string]*followedKey // guarded by mu
}

// followedKey is a key that has readers. It has one polling goroutine, which the last reader stops and waits for.
// Followers.mu guards readers, length and changedAt.
type followedKey struct {
	readers   map[chan struct{}]bool // the signal channel of each reader
	length    int64                  // the log's length when the readers were last signalled, or unknownLength
	changedAt time.Time              // when length was last set

	stopPolling    context.CancelFunc
	pollingStopped chan struct{} // closed when the goroutine returns
}

// NewFollowers returns followers that poll store.
func NewFollowers(store envelope.Store) *Followers {
	return &Followers{store: store, keys: map[string]*followedKey{}}
}

// Join returns a channel that signals later commits to key, and failed polls. Call leave once.
func (f *Followers) Join(key string) (signal <-chan struct{}, leave func()) {
	reader := make(chan struct{}, 1)

	f.mu.Lock()
	defer f.mu.Unlock()

	k := f.keys[key]
	if k == nil {
		ctx, stop := context.WithCancel(context.Background())
		k = &followedKey{
			readers:        map[chan struct{}]bool{},
			length:         unknownLength,
			changedAt:      time.Now(),
			stopPolling:    stop,
			pollingStopped: make(chan struct{}),
		}
		f.keys[key] = k
		go f.poll(ctx, key, k)
	}

	k.readers[reader] = true
	return reader, func() { f.leave(key, k, reader) }
}

// leave removes a reader of key. The last reader stops the polling, and waits until it has ended.
func (f *Followers) leave(key string, k *followedKey, reader chan struct{}) {
	f.mu.Lock()
	delete(k.readers, reader)
	wasLast := len(k.readers) == 0
	if wasLast {
		delete(f.keys, key)
	}
	f.mu.Unlock()

	if wasLast {
		k.stopPolling()
		<-k.pollingStopped
	}
}

// Notify signals the readers of key, unless they already know this length of its log. A negative length stands for an
// unknown one, and always signals the readers.
func (f *Followers) Notify(key string, length int64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	k := f.keys[key]
	if k == nil {
		return
	}
	alreadyKnown := length >= 0 && length == k.length
	if alreadyKnown {
		return
	}

	k.length = length
	k.changedAt = time.Now()
	for reader := range k.readers {
		select {
		case reader <- struct{}{}:
		default: // The reader has yet to take the previous signal.
		}
	}
}

// poll reads the length of key's log at intervals and passes it to Notify, until ctx ends.
func (f *Followers) poll(ctx context.Context, key string, k *followedKey) {
	defer close(k.pollingStopped)

	for {
		f.mu.Lock()
		idle := time.Since(k.changedAt)
		f.mu.Unlock()

		// All keys are polled on whole seconds, so that the store can group the reads.
		interval := min(max(idle/idleTimeDivisor, minPollInterval), maxPollInterval)
		nextPoll := time.Now().Add(interval).Truncate(minPollInterval)
		if err := schedule.Sleep(ctx, time.Until(nextPoll)); err != nil {
			return
		}

		readCtx, cancel := context.WithTimeout(ctx, pollTimeout)
		log, err := envelope.ReadMarks(readCtx, f.store, key)
		cancel()
		if err != nil {
			log.Len = unknownLength // The readers then read the log themselves, and report the error.
		}
		f.Notify(key, log.Len)
	}
}
