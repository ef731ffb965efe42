package servicetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
)

func init() {
	cases["stored start"], cases["start and slow clocks"], cases["view after a trim"] = storedStart, slowClocks, viewAfterTrim
	cases["batches of one key"], cases["batches of many keys"], cases["stuck batches"] = batches(1), batches(1000), stuckBatches
}

// mailing returns a counter with a subscription and a route that begin at start. Each counts the
// entries of the key "k", in the key of its name.
func mailing(start time.Time) goferry.Definition[int, add, add] {
	return counter(goferry.Subscription("mail", func(ctx context.Context, e entry) (err error) {
		if e.Key == "k" {
			_, err = goferry.ServiceOf[int, add, add](ctx).Submit(ctx, "mail", e.UID(), add{N: 1})
		}
		return err
	}).Since(start), goferry.Route("route", "counter", func(e entry) (sends []goferry.Send[add, add]) {
		if e.Key == "k" {
			sends = append(sends, goferry.Send[add, add]{To: "route", Command: add{N: 1}})
		}
		return sends
	}).Since(start))
}

// wantMails closes a service of [mailing] once it has caught up.
func (s scene) wantMails(service *counters, want int) {
	s.Helper()
	s.settle(service)
	s.wantSum(service, "mail", want)
	s.wantSum(service, "route", want)
	assert.Must(s, service.Close(s.Context()))
}

// Law StartTime: views get the entries from their first start on, including those from before they were added.
func storedStart(s scene) {
	commit := func(id string) time.Time { // The entry is pending for the next process with the views.
		plain := open(s, counter())
		at := s.submit(plain, "k", id, add{N: 1}, nil).Time
		assert.Must(s, plain.Close(s.Context()))
		time.Sleep(time.Millisecond)
		return at
	}
	commit("history")
	s.wantMails(open(s, mailing(time.Now().Add(time.Hour))), 0)
	commit("before")
	s.wantMails(open(s, mailing(commit("at"))), 1) // A start in the future can be changed.
	commit("pending")
	s.wantMails(open(s, mailing(time.Now())), 2)

	commit("dropped")
	plain := open(s, counter())
	assert.Must(s, errors.Join(plain.DropView(s.Context(), "mail"), plain.DropView(s.Context(), "goferry:route:route"), plain.Close(s.Context())))
	var both [2]*counters
	var opening sync.WaitGroup
	for i := range both {
		opening.Go(func() { both[i] = open(s, mailing(time.Now())) })
	}
	opening.Wait()
	s.submit(both[0], "k", "new", add{N: 1}, nil)
	s.wantMails(both[0], 3)
}

// Law SlowClocks: after one entry from a clock that has reached the start, the views get those of
// slower clocks.
func slowClocks(s scene) {
	ctx, start, store := s.Context(), time.Now().Add(time.Hour), service.OpenStorage(s.db, "counter").Store
	slow := open(s, mailing(start))
	s.submit(slow, "k", "before", add{N: 1}, nil)
	log, err := store.ReadFor(ctx, "k", []string{"fast"})
	assert.Must(s, err)
	_, err = store.Commit(ctx, "k", log, log.Append("fast", &envelope.Entry{Time: start.UnixMicro()}, log.State))
	assert.Must(s, err)
	for i := range 3 { // The last could use a cached head.
		s.submit(slow, "k", fmt.Sprint(i), add{N: 1}, nil)
	}
	s.settle(slow)
	_, err = slow.Trim(ctx, "k", goferry.End)
	assert.Must(s, err)
	s.wantMails(slow, 4)

	slow = open(s, mailing(start))
	s.submit(slow, "k", "restarted", add{N: 1}, nil)
	s.settle(slow)
	assert.Must(s, slow.Delete(ctx, "k"))
	s.wantMails(slow, 6)
}

// Law IncompleteViews: a view that would lack trimmed entries fails until it has Since, and one that is built from the
// states is complete.
func viewAfterTrim(s scene) {
	var delivered atomic.Int64
	count := func(_ context.Context, entries []entry) error {
		delivered.Add(int64(len(entries)))
		return nil
	}
	complete := func(view goferry.View[add]) {
		added := open(s, counter(view))
		s.settle(added)
		assert.Must(s, added.Close(s.Context()))
	}

	old := open(s, counter())
	for i := range 9 {
		s.submit(old, []string{"a", "b", "deleted"}[i%3], fmt.Sprint(i), add{N: 1}, nil)
	}
	assert.Must(s, old.Delete(s.Context(), "deleted"))
	complete(goferry.AwaitedView("complete", count))
	assert.Equal(s, delivered.Swap(0), 7)

	for _, key := range []string{"a", "b"} {
		_, err := old.Trim(s.Context(), key, goferry.End)
		assert.Must(s, err)
	}
	for name, view := range map[string]goferry.View[add]{"awaited": goferry.AwaitedView("awaited", count), "batch": goferry.BatchSubscription("batch", count)} {
		added := open(s, counter(view))
		s.await("the stalls", func() bool { return s.lacksHistory("a", name) && s.lacksHistory("b", name) && delivered.Load() > 0 })
		assert.Must(s, added.Close(s.Context()))
		assert.Equal(s, delivered.Load(), 1) // The tombstone.

		complete(view.Since(time.Unix(0, 0)))
		assert.Equal(s, delivered.Swap(0), 3)
	}

	var total atomic.Int64
	var rows sync.Map
	save := func(_ context.Context, key string, balance int, next int64) error {
		if _, repeated := rows.Swap(key, next); !repeated {
			total.Add(int64(balance))
		}
		return nil
	}
	balances := goferry.Subscription("balances", func(ctx context.Context, e goferry.Entry[add]) error {
		balance, next, err := goferry.ServiceOf[int, add, add](ctx).State(ctx, e.Key)
		if err != nil {
			return err
		}
		return save(ctx, e.Key, balance, next) // An upsert that keeps a row with a higher next.
	}).Since(time.Unix(0, 0))
	complete(balances)
	assert.Equal(s, total.Load(), 6)
}

// lacksHistory reports whether the checkpoint of view says that it was added after a trim of key.
func (s scene) lacksHistory(key, view string) bool {
	log := assert.Value(service.OpenStorage(s.db, "counter").Store.Read(s.Context(), key))
	mark, _ := log.Mark(view)
	return strings.Contains(mark.Stall, "after a trim")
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

// Law SharedDeliveries: 5,000 entries take at most 50 calls, both as they are committed and as a backlog.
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
			assert.Must(s, service.Close(s.Context()))
			if entries, calls := b.received(); entries != n || calls > 50 && s.store.Virtual {
				s.Errorf("%s: got %d entries in %d calls, want %d in at most 50", name, entries, calls, n)
			}
		}
	}
}

// Law SharedDeliveries: keys that fail or panic hold back only themselves, and one that hangs only
// those in its call.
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
			assert.Must(s, errors.Join(errs...))
			s.await("the call that hangs", hangs.Load)
			requests = nil
		}
		_, errs := service.SubmitAll(s.Context(), append(records(fmt.Sprint(i, "/"), 20, 10), requests...))
		assert.Must(s, errors.Join(errs...))
		began := time.Now()
		s.await("the keys beside one that "+stuck, func() bool { n, _ := b.received(); return n == 20*(i+1) })
		assert.DeepEqual(s, s.store.Virtual && time.Since(began) > 3*time.Second, false)
	}
	fix()
	s.await("the stuck keys", func() bool { n, _ := b.received(); return n == 66 })
}
