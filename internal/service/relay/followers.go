package relay

import (
	"context"
	"sync"
	"time"

	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/schedule"
)

// A followed key is polled every second, and less often the longer it is idle.
const (
	minPoll, maxPoll = time.Second, 5 * time.Second
	idlePerPoll      = 10
)

// Followers tells readers when their key may have new entries. All readers of a key share one poll
// for the commits of other processes.
type Followers struct {
	store envelope.Store

	mu   sync.Mutex
	keys map[string]*followed // guarded by mu
}

// followed is a key that has readers. It has one polling goroutine, which the last reader stops and waits for.
// Followers.mu guards it.
type followed struct {
	readers map[chan struct{}]bool
	length  int64     // that the readers were last told of; negative if unknown
	changed time.Time // when it changed
	stop    context.CancelFunc
	stopped chan struct{}
}

// NewFollowers returns followers that poll store.
func NewFollowers(store envelope.Store) *Followers {
	return &Followers{store: store, keys: map[string]*followed{}}
}

// Join returns a channel that signals later commits to key, and failed polls. Call leave once.
func (f *Followers) Join(key string) (signal <-chan struct{}, leave func()) {
	reader := make(chan struct{}, 1)
	f.mu.Lock()
	defer f.mu.Unlock()
	k := f.keys[key]
	if k == nil {
		ctx, stop := context.WithCancel(context.Background())
		k = &followed{readers: map[chan struct{}]bool{}, length: -1, changed: time.Now(), stop: stop, stopped: make(chan struct{})}
		f.keys[key] = k
		go f.poll(ctx, key, k)
	}
	k.readers[reader] = true
	return reader, func() {
		f.mu.Lock()
		delete(k.readers, reader)
		last := len(k.readers) == 0
		if last {
			delete(f.keys, key)
		}
		f.mu.Unlock()
		if last {
			k.stop()
			<-k.stopped
		}
	}
}

// Notify signals the readers of key, unless they already know this length of its log.
func (f *Followers) Notify(key string, length int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	k := f.keys[key]
	if k == nil || k.length == length && length >= 0 {
		return
	}
	k.length, k.changed = length, time.Now()
	for reader := range k.readers {
		select {
		case reader <- struct{}{}:
		default:
		}
	}
}

func (f *Followers) poll(ctx context.Context, key string, k *followed) {
	defer close(k.stopped)
	for {
		f.mu.Lock()
		pause := min(max(time.Since(k.changed)/idlePerPoll, minPoll), maxPoll)
		f.mu.Unlock()
		// All keys are polled on whole seconds, so that the store can group the reads.
		if schedule.Sleep(ctx, time.Until(time.Now().Add(pause).Truncate(minPoll))) != nil {
			return
		}
		reading, cancel := context.WithTimeout(ctx, timeout)
		log, err := envelope.ReadMarks(reading, f.store, key)
		cancel()
		if err != nil {
			log.Len = -1 // The readers try themselves, and report the error.
		}
		f.Notify(key, log.Len)
	}
}
