// Policies shows what a circuit breaker and a retry budget do for a store that is down for ten
// seconds: how many calls it gets meanwhile, and how many at once when it is back. They are those of
// failsafe-go, and stand around the functions of the store: see policies.go.
//
//	go run ./policies
//
// The outage is simulated in virtual time, with 200 keys that each get one entry per second. The first
// three figures of each row are calls per second:
//
//	Policy           Before  During the outage  Peak afterwards  Caught up after
//	None                400              1,632            4,480            0.2 s
//	Circuit breaker     400                  1              940            2.0 s
//	Retry budget        400                296              850            8.7 s
//
// Jitter varies the peaks by about 10 %. Without a policy, only MaxInFlight limits them.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"text/tabwriter"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/schedule"
)

// Entry is what a client writes to an account.
type Entry struct{ Account, ID string }

func (e Entry) account() string { return e.Account }
func (e Entry) ident() string   { return e.ID }

type (
	// Store has the identities of the entries of each account.
	Store  = backends.ViewStore[string, []string]
	Record = backends.Record[[]string]
)

func add(ids []string, e Entry) (next []string, number int, changed bool) {
	if n := slices.Index(ids, e.ID); n >= 0 {
		return ids, n, false
	}
	return append(slices.Clip(ids), e.ID), len(ids), true
}

var (
	retry = schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))
	// again is how clients submit an entry again that has failed.
	again = schedule.Exponential(5 * time.Millisecond).Capped(time.Second).Jittered()
)

const (
	accounts = 200 // Each gets an entry a second.
	down     = 10 * time.Second
	back     = 20 * time.Second
	end      = 40 * time.Second
	slice    = 100 * time.Millisecond
)

// figures are what the store and the clients saw.
type figures struct {
	before, during int           // Calls of the store a second.
	peak           int           // Those of the busiest tenth of a second after the outage.
	late           time.Duration // How long after the outage the last entry from before its end was written.
}

// endure runs clients and an outage, with a policy around the store unless it is nil.
func endure(p policy) (f figures) {
	var calls [end / slice]atomic.Int64
	began := time.Now()
	latency := faults.Latency{Min: 4 * time.Millisecond, Max: 6 * time.Millisecond}
	mix := faults.Mix{Latency: latency, Outages: []faults.Window{{From: down, To: back}}}
	trouble := faults.New(faults.Plan{Read: mix, Commit: mix, Hook: func(faults.Event) {
		calls[min(time.Since(began), end-1)/slice].Add(1)
	}})
	store := faults.View(trouble, memory.New[string](func(ids []string) int { return len(ids) }))
	if p != nil {
		store = guarded{store, p}
	}
	write := fold.New[*backends.Error](Entry.ident, Store.Read, backends.Step(add), Store.Commit, retry)
	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, Entry.account, write.Provide(store).Call)

	var clients sync.WaitGroup
	var mu sync.Mutex // Guards f.late.
	for n := range accounts * int(end/time.Second-2) {
		time.Sleep(time.Until(began.Add(time.Duration(n) * time.Second / accounts)))
		due := time.Since(began)
		clients.Go(func() {
			_, err := schedule.Retry(context.Background(), again, func(ctx context.Context) (int, error) {
				return lanes.Submit(ctx, Entry{Account: fmt.Sprint(n % accounts), ID: fmt.Sprint(n)})
			})
			mu.Lock()
			defer mu.Unlock()
			if err == nil && due < back {
				f.late = max(f.late, time.Since(began)-back)
			}
		})
	}
	clients.Wait()
	_ = lanes.Close(context.Background())

	perSecond := func(from, to time.Duration) (mean, peak int) {
		for i := from / slice; i < to/slice; i++ {
			n := int(calls[i].Load()) * int(time.Second/slice)
			mean, peak = mean+n, max(peak, n)
		}
		return mean / int((to-from)/slice), peak
	}
	f.before, _ = perSecond(time.Second, down)
	f.during, _ = perSecond(down, back)
	_, f.peak = perSecond(back, end)
	return f
}

func table(w io.Writer) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	defer t.Flush()
	fmt.Fprintln(t, "around the store\tcalls/s before\tduring the outage\tpeak after it\tcaught up after")
	for _, row := range []struct {
		name   string
		policy policy
	}{{"nothing", nil}, {"circuit breaker", breaker()}, {"retry budget", budget()}} {
		f := endure(row.policy)
		fmt.Fprintf(t, "%s\t%d\t%d\t%d\t%.1fs\n", row.name, f.before, f.during, f.peak, f.late.Seconds())
	}
}

// In a bubble of testing/synctest, which only tests can make, the two minutes of the table take a
// moment.
func main() {
	testing.Main(func(string, string) (bool, error) { return true, nil }, []testing.InternalTest{{
		Name: "outage", F: func(t *testing.T) { synctest.Test(t, func(*testing.T) { table(os.Stdout) }) },
	}}, nil, nil)
}
