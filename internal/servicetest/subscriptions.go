package servicetest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
)

func init() {
	cases["since"] = since
	cases["batches of one key"], cases["batches of many keys"], cases["stuck batches"] = batches(1), batches(1000), stuckBatches
}

// L102: a subscription gets the entries from its start time on, including those from before it was added.
func since(s scene) {
	old := open(s, counter())
	s.submit(old, "k", "before", add{N: 1}, nil)
	time.Sleep(time.Millisecond)
	start := s.submit(old, "k", "at", add{N: 1}, nil).Time
	s.wantErr(old.Close(s.Context()), nil)

	got := make(chan string, 10)
	service := open(s, counter(goferry.Subscription("mail", func(_ context.Context, e entry) error {
		got <- e.ID
		return nil
	}).Since(start)))
	s.submit(service, "k", "after", add{N: 1}, nil)
	s.settle(service)
	s.wantSum(service, "k", 3)
	equal(s, []string{<-got, <-got}, []string{"at", "after"})
}

// broker is the destination of a batch subscription.
type broker struct {
	scene
	mu    sync.Mutex
	calls int              // guarded by mu
	next  map[string]int64 // guarded by mu; the number of each key's entries that have arrived
}

// publish checks that no entry arrives before its predecessor.
func (b *broker) publish(_ context.Context, entries []entry) error {
	time.Sleep(10 * time.Millisecond)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.calls++; len(entries) > 1000 {
		b.Errorf("got %d entries in one call", len(entries))
	}
	for _, e := range entries {
		if e.Offset > b.next[e.Key] {
			b.Errorf("key %s: got offset %d before %d", e.Key, e.Offset, b.next[e.Key])
		}
		b.next[e.Key] = max(b.next[e.Key], e.Offset+1)
	}
	return nil
}

func (b *broker) received() (entries, calls int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, n := range b.next {
		entries += int(n)
	}
	return entries, b.calls
}

// L104: 5,000 entries take at most 50 calls, both as they are committed and as a backlog.
func batches(keys int) func(scene) {
	return func(s scene) {
		n, keys := 5000, keys
		if !s.store.Virtual || testing.Short() { // In real time, the number of calls depends on the machine.
			n, keys = 500, min(keys, 100)
		}
		for _, name := range []string{"live", "backlog"} {
			b := &broker{scene: s, next: map[string]int64{}}
			service := open(s, counter(goferry.BatchSubscription(name, b.publish)))
			s.submitRecords(service, "", n, keys)
			s.settle(service)
			s.wantErr(service.Close(s.Context()), nil)
			if entries, calls := b.received(); entries != n || calls > 50 && s.store.Virtual {
				s.Errorf("%s: got %d entries in %d calls, want %d in at most 50", name, entries, calls, n)
			}
		}
	}
}

// L104: keys that fail or panic hold back only themselves, and one that hangs only those in its call.
func stuckBatches(s scene) {
	b, fixed := &broker{scene: s, next: map[string]int64{}}, make(chan struct{})
	fix := sync.OnceFunc(func() { close(fixed) })
	defer fix()
	var hangs atomic.Bool
	service := open(s, counter(goferry.BatchSubscription("broker", func(ctx context.Context, entries []entry) error {
		for i, e := range entries {
			select {
			case <-fixed:
			default:
				switch e.Key {
				case "fails0":
					clear(entries[:i])
					return errors.New("poison")
				case "panics0":
					panic("poison")
				case "hangs0":
					hangs.Store(true)
					<-fixed
				}
			}
		}
		return b.publish(ctx, entries)
	})))
	for i, stuck := range []string{"fails", "panics", "hangs"} {
		requests := records(stuck, 2, 1)
		if stuck == "hangs" {
			_, errs := service.SubmitAll(s.Context(), requests)
			s.wantErr(errors.Join(errs...), nil)
			s.await("the call that hangs", hangs.Load)
			requests = nil
		}
		_, errs := service.SubmitAll(s.Context(), append(records(fmt.Sprint(i, "/"), 20, 10), requests...))
		s.wantErr(errors.Join(errs...), nil)
		began := time.Now()
		s.await("the keys beside one that "+stuck, func() bool { n, _ := b.received(); return n == 20*(i+1) })
		equal(s, s.store.Virtual && time.Since(began) > 3*time.Second, false)
	}
	fix()
	s.await("the stuck keys", func() bool { n, _ := b.received(); return n == 66 })
}
