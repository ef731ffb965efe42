package outbox_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/internal/store/lanedefaults"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

const (
	roundTrip = 5 * time.Millisecond
	badID     = "id-0000"
)

// scene sends payments for one key to random processes at random times, in virtual time. Each process also sweeps.
// The seed decides the arrivals and the jitter, but not the order of goroutines that wake at the same time.
type scene struct {
	seed                     uint64
	processes, rate, seconds int
	lanes                    ferry.Config
	retry                    schedule.Schedule

	topic  bool // A row takes 20 ms, and there is a window. Otherwise eight rows take a round trip.
	outage bool // No row is written from the 5th to the 15th second.
	badRow bool // The row of badID is never written.

	quota func(capacity int) func(Entry) error // If set, it lets 100 rows a second through.
}

// answer is what the caller of one payment has seen.
type answer struct {
	status projected.Status
	err    error
	took   time.Duration
}

// answers are in the order of submission.
type answers []answer

func (all answers) count(matches func(answer) bool) (n int) {
	for _, a := range all {
		if matches(a) {
			n++
		}
	}
	return n
}

func (a answer) failed() bool    { return a.err != nil }
func (a answer) full() bool      { return errors.Is(a.err, outbox.ErrFull) }
func (a answer) committed() bool { return a.status == projected.Committed }

func (all answers) median() time.Duration {
	var times []time.Duration
	for _, a := range all {
		times = append(times, a.took)
	}
	slices.Sort(times)
	return times[len(times)/2]
}

// report is the result of a scene.
type report struct {
	answers
	writesPerEntry float64
	backlog        int // The rows that were missing when the last caller had its answer.
}

// slowRows is a table whose Insert takes longer with each row.
type slowRows struct {
	*table
	perRow time.Duration
}

func (s slowRows) Insert(ctx context.Context, key string, entries []Entry) []error {
	time.Sleep(time.Duration(len(entries))*s.perRow - s.latency)
	return s.table.Insert(ctx, key, entries)
}

// tokenBucket is [perSecond] with a quota that refills continuously.
func tokenBucket(capacity int) func(Entry) error {
	tokens, refilled := float64(capacity), time.Now()
	return func(Entry) error {
		tokens = min(float64(capacity), tokens+float64(capacity)*time.Since(refilled).Seconds())
		refilled = time.Now()
		if tokens < 1 {
			return errThrottled
		}
		tokens--
		return nil
	}
}

// seedJitter replaces the jitter of the whole process until restore is called.
func seedJitter(seed uint64) (restore func()) {
	var mu sync.Mutex
	random, unseeded := rand.New(rand.NewPCG(seed, 1)), callctx.Jitter
	callctx.Jitter = func() float64 {
		mu.Lock()
		defer mu.Unlock()
		return random.Float64()
	}
	return func() { callctx.Jitter = unseeded }
}

// rowFault returns the scene's faults, which count the rows that they let through in *written.
func (s scene) rowFault(written *int) func(Entry) error {
	began := time.Now()
	quota := func(Entry) error { return nil }
	if s.quota != nil {
		quota = s.quota(100)
	}

	return func(e Entry) error {
		age := time.Since(began)
		switch {
		case s.badRow && e.ID == badID:
			return backends.ErrInvalid
		case s.outage && age > 5*time.Second && age < 15*time.Second:
			return errDown
		case quota(e) != nil:
			return errThrottled
		}
		*written++
		return nil
	}
}

// play also checks that the state and the rows have exactly the acknowledged payments. t must not be parallel.
func (s scene) play(t *testing.T) (r report) {
	t.Helper()
	defer seedJitter(s.seed)()

	synctest.Test(t, func(t *testing.T) {
		written := 0
		table := newTable()
		table.latency, table.rowFault = roundTrip, s.rowFault(&written)

		l := newLedger(t, slowRows{table, roundTrip / 8}, outbox.Config{Retry: s.retry})
		if s.topic {
			l = newLedger(t, slowRows{table, 20 * time.Millisecond}, outbox.Config{Window: 10})
		}
		r.answers = s.submit(l)

		acknowledged := len(r.answers) - r.count(answer.failed)
		r.backlog = acknowledged - len(table.rows)
		r.writesPerEntry = float64(written) / float64(acknowledged)

		table.rowFault = nil
		l.resume()
		assert.Equal(t, l.record().State.Entries, acknowledged)
		assert.Equal(t, len(table.rows), acknowledged)
	})

	t.Logf("%d inputs: %d failed (%d full), %d committed, median %v, %.2f row writes per entry, backlog %d",
		len(r.answers), r.count(answer.failed), r.count(answer.full), r.count(answer.committed), r.median(), r.writesPerEntry, r.backlog)
	return r
}

func (s scene) submit(l ledger) answers {
	ctx := l.t.Context()
	lanes := make([]*ferry.Ferry[string, Payment, Outcome], s.processes)
	for i := range lanes {
		lanes[i] = ferry.PerKey(lanedefaults.ForAnyStore(s.lanes), func(Payment) string { return "k" }, l.write.Provide(l.table).Call)
		defer lanes[i].Close(ctx)
		defer sweep(l.t, outbox.NewSweeper(l.write, l.table))()
	}

	random := rand.New(rand.NewPCG(s.seed, 0))
	all := make(answers, s.rate*s.seconds)
	var callers sync.WaitGroup
	for n, payment := range payments(0, len(all)) {
		time.Sleep(time.Duration(random.ExpFloat64() * float64(time.Second) / float64(s.rate)))
		process := lanes[random.IntN(s.processes)]
		callers.Go(func() {
			began := time.Now()
			outcome, err := process.Submit(ctx, payment)
			all[n] = answer{outcome.Status, err, time.Since(began)}
		})
	}
	callers.Wait()
	return all
}

// sweep runs sweeper until stop is called.
func sweep(t *testing.T, sweeper *projected.Sweeper[string, string]) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = sweeper.Run(ctx) })

	return func() {
		cancel()
		running.Wait()
	}
}
