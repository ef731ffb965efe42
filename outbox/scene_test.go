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
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

const (
	roundTrip = 5 * time.Millisecond
	badID     = "id-0000"
)

// scene sends payments for one key to random processes at random times, in virtual time. Each process also sweeps.
// The seed decides the arrivals, but not the jitter of retries.
type scene struct {
	seed                     uint64
	processes, rate, seconds int
	lanes                    ferry.Config

	topic  bool // A row takes 20 ms, and there is a window. Otherwise eight rows take a round trip.
	outage bool // No row is written from the 5th to the 15th second.
	quota  bool // At most 100 rows are written in a second.
	badRow bool // The row of badID is never written.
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

// slowRows is a table whose Insert takes longer with each row.
type slowRows struct {
	*table
	perRow time.Duration
}

func (s slowRows) Insert(ctx context.Context, key string, entries []Entry) []error {
	time.Sleep(time.Duration(len(entries))*s.perRow - s.latency)
	return s.table.Insert(ctx, key, entries)
}

// rowFault returns the scene's faults, which count the rows that they let through in *written.
func (s scene) rowFault(written *int) func(Entry) error {
	began, quota := time.Now(), perSecond(100)
	return func(e Entry) error {
		age := time.Since(began)
		switch {
		case s.badRow && e.ID == badID:
			return backends.ErrInvalid
		case s.outage && age > 5*time.Second && age < 15*time.Second:
			return errDown
		case s.quota && quota(e) != nil:
			return errThrottled
		}
		*written++
		return nil
	}
}

// play also checks that the state and the rows have exactly the acknowledged payments.
func (s scene) play(t *testing.T) (all answers, writesPerEntry float64) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		written := 0
		table := newTable()
		table.latency, table.rowFault = roundTrip, s.rowFault(&written)

		l := newLedger(t, slowRows{table, roundTrip / 8}, outbox.Config{})
		if s.topic {
			l = newLedger(t, slowRows{table, 20 * time.Millisecond}, outbox.Config{Window: 10})
		}
		all = s.submit(l)

		acknowledged := len(all) - all.count(answer.failed)
		left := l.resume()
		assert.Equal(t, l.record().State.Entries, acknowledged)
		assert.Equal(t, len(table.rows)+len(left), acknowledged)
		writesPerEntry = float64(written) / float64(acknowledged)
	})

	t.Logf("%d inputs: %d failed (%d full), %d committed, median %v, %.2f row writes per entry",
		len(all), all.count(answer.failed), all.count(answer.full), all.count(answer.committed), all.median(), writesPerEntry)
	return all, writesPerEntry
}

func (s scene) submit(l ledger) answers {
	ctx := l.t.Context()
	lanes := make([]*ferry.Ferry[string, Payment, Outcome], s.processes)
	for i := range lanes {
		lanes[i] = ferry.PerKey(s.lanes, func(Payment) string { return "k" }, l.write.Provide(l.table).Call)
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
