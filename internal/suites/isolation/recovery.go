package isolation

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

var (
	combinations = flag.Int("recovery.random", 0, "the recovery suite runs this many random combinations of faults, instead of each by itself")
	seed         = flag.Uint64("recovery.seed", rand.Uint64(), "the seed of those combinations")
)

// Each key gets a command in each period, at the same moment as others: 333 a second, 50 at once.
const loadKeys, burst, period = 1000, 50, 3 * time.Second

// Site is a database with default settings, and what can go wrong with it.
type Site struct {
	DB goferry.DB
	// View is a transactional view that writes a row for each entry, and Rows counts them.
	View goferry.View[Command]
	Rows func() int
	// Faults begin a fault, by its name. They must work in any combination.
	Faults map[string]func() (end func())
	// Conns, unless it is nil, returns the most connections that were open at once. MaxConns is their bound.
	Conns    func() int
	MaxConns int
	// Costly cuts the load of the short form to a fifth, for a server whose CPU time limits its writes. While the
	// subscription is behind, a command costs up to five writes instead of two. A slow machine must manage those.
	Costly bool
}

// Hangs selects the tenth of the keys for which a view should hang.
func Hangs(key string) bool { return strings.HasSuffix(key, "7") }

// Switch returns a fault that sets on.
func Switch(on *atomic.Bool) func() (end func()) {
	return func() func() {
		on.Store(true)
		return func() { on.Store(false) }
	}
}

// Recover tests that a service recovers within 30 s from the faults of site, while its load continues
// (law RecoveryOfStores).
func Recover(t *testing.T, site Site) {
	l := startLoad(t, site)
	l.wantRecovery("no fault")
	suffer := func(length time.Duration, names ...string) {
		var ends []func()
		for _, name := range names {
			ends = append(ends, site.Faults[name]())
		}
		time.Sleep(length)
		for _, end := range ends {
			end()
		}
		l.wantRecovery(fmt.Sprintf("%s for %v", strings.Join(names, ", "), length))
	}
	names := slices.Sorted(maps.Keys(site.Faults))
	if *combinations == 0 {
		for _, name := range names {
			suffer(period, name)
		}
	} else {
		t.Logf("-recovery.seed %d", *seed)
	}
	random := rand.New(rand.NewPCG(*seed, 0))
	for range *combinations {
		random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		suffer(time.Duration(2+random.IntN(24))*time.Second, names[:min(len(names), 1+random.IntN(3))]...)
	}
	l.wantAllRows()
	if site.Conns != nil && site.Conns() > site.MaxConns {
		t.Errorf("got %d connections at once, want at most %d", site.Conns(), site.MaxConns)
	}
}

// load is a service with a transactional view and a subscription, and its callers.
type load struct {
	t        *testing.T
	site     Site
	keys     int
	service  *goferry.Service[int, Command, Command]
	pipeline goferry.Pipeline
	stop     func() // Waits until the callers have had their last commands acknowledged.

	committed, projected, failed atomic.Int64
}

func startLoad(t *testing.T, site Site) *load {
	l, d := &load{t: t, site: site, keys: loadKeys}, counting()
	if site.Costly && *combinations == 0 {
		l.keys /= 5
	}
	d.Views = []goferry.View[Command]{site.View, goferry.Subscription("subscription", func(context.Context, goferry.Entry[Command]) error { return nil })}
	d.Instrument = func(p goferry.Pipeline) (func() error, error) { l.pipeline = p; return nil, nil }
	service, err := goferry.Open(t.Context(), site.DB, d)
	assert.Must(t, err)
	l.service = service
	running, cancel := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	began := time.Now()
	for key := range l.keys {
		callers.Go(func() {
			l.call(running, fmt.Sprint(key), began.Add(time.Duration(key/burst*burst)*period/time.Duration(l.keys)))
		})
	}
	l.stop = func() { cancel(); callers.Wait() }
	t.Cleanup(func() {
		l.stop()
		assert.NoError(t, l.service.Close(context.Background()))
	})
	return l
}

// counting returns a service whose state is the number of its entries.
func counting() goferry.Definition[int, Command, Command] {
	d := goferry.Define("isolation",
		func(_ int, c Command) ([]Command, error) { return []Command{c}, nil },
		func(entries int, _ Command) int { return entries + 1 })
	d.Logger = slog.New(slog.DiscardHandler)
	return d
}

// call submits a command at first and in each later period, until running ends. It skips the periods
// that it misses, and repeats a command that has failed.
func (l *load) call(running context.Context, key string, first time.Time) {
	for id, pending := 0, false; pending || running.Err() == nil; {
		wait := (time.Until(first)%period + period) % period
		if schedule.Sleep(running, wait) != nil && (!pending || schedule.Sleep(l.t.Context(), period) != nil) {
			return
		}
		got, err := l.service.Submit(l.t.Context(), key, fmt.Sprint(id), Command{})
		if pending = err != nil; pending {
			l.failed.Add(1)
			continue
		}
		id++
		l.committed.Add(1)
		if got.Status == projected.Projected {
			l.projected.Add(1)
		}
	}
}

// wantRecovery waits for a run of 300 commands of which nine in ten were projected and none failed, with two
// writes in each transaction and a small backlog afterwards.
func (l *load) wantRecovery(from string) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(l.t.Context(), 30*time.Second)
	defer cancel()
	reporter, _ := durable.As[durable.SharingReporter](l.site.DB.Kind(l.pipeline.Name))
	last := "too few commands"
	await := func(committed int64) {
		for l.committed.Load() < committed {
			if schedule.Sleep(ctx, 50*time.Millisecond) != nil {
				l.t.Fatalf("%s: no recovery within 30 s: %s", from, last)
			}
		}
	}
	await(l.committed.Load() + int64(l.keys)) // The commands that the fault has held up say nothing about later ones.
	for {
		committed, projected, failed, before := l.committed.Load(), l.projected.Load(), l.failed.Load(), reporter.Sharing()
		await(committed + 300)
		committed, projected, failed = l.committed.Load()-committed, l.projected.Load()-projected, l.failed.Load()-failed
		after, backlog := reporter.Sharing(), l.backlog(ctx)
		if ctx.Err() != nil {
			continue // The backlog is unknown, so await reports the previous run.
		}
		writes, transactions := after.Writes-before.Writes, after.Transactions-before.Transactions
		last = fmt.Sprintf("%d of %d commands projected, %d failed, %d writes in %d transactions, %d keys apart, %d entries behind",
			projected, committed, failed, writes, transactions, after.KeysApart, backlog)
		if projected >= committed*9/10 && failed == 0 && writes >= 2*transactions && backlog <= int64(l.keys/4) {
			l.t.Logf("%s: recovered after %v: %s", from, time.Since(began).Round(time.Second), last)
			return
		}
	}
}

// backlog returns the number of entries that the view furthest behind lacks, or loadKeys if that is unknown.
func (l *load) backlog(ctx context.Context) (entries int64) {
	for _, lagOf := range l.pipeline.Lags {
		lag, err := lagOf(ctx)
		if entries = max(entries, lag.Entries); err != nil {
			return loadKeys
		}
	}
	return entries
}

// wantAllRows stops the load, and checks that the view gets each command exactly once.
func (l *load) wantAllRows() {
	l.stop()
	ctx, cancel := context.WithTimeout(l.t.Context(), 2*time.Minute)
	defer cancel()
	assert.Must(l.t, l.service.WaitIdle(ctx))
	assert.Equal(l.t, int64(l.site.Rows()), l.committed.Load())
}
