package demo

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"text/tabwriter"
	"time"

	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// What the hooks of the pipelines count, which are package-level variables as the pipelines are.
var batches, batched, retries atomic.Int64

// CountRetry counts a retry of the store: for schedule.Schedule.Tap.
func CountRetry(error, time.Duration) { retries.Add(1) }

// counts are what the clients were told.
type counts struct {
	mu                                      sync.Mutex
	projected, committed, replayed, retried int
	took                                    []time.Duration
	at                                      []time.Time              // When each answer came.
	told                                    map[string]*ledger.Audit // By accounts.
}

// client submits entries one after the other, each until it is answered, and one in fifty once
// more, as a client does that has lost its answer.
func (r *run) client(ctx context.Context, number int, entries <-chan ledger.Entry) {
	random := rand.New(rand.NewPCG(r.options.Seed, uint64(number)))
	for entry := range entries {
		first := true
		for again := true; again && ctx.Err() == nil; again = random.IntN(50) == 0 {
			began := time.Now()
			outcome, err := schedule.Retry(ctx, resubmit.Tap(r.failed), func(ctx context.Context) (Outcome, error) {
				return r.Submit(ctx, entry)
			})
			if err == nil {
				r.answered(entry, outcome, time.Since(began), first)
				first = false
			}
		}
		if r.options.Think > 0 {
			_ = schedule.Sleep(ctx, time.Duration(random.Int64N(int64(r.options.Think))))
		}
	}
}

var resubmit = schedule.Exponential(5 * time.Millisecond).Capped(time.Second).Jittered()

func (c *counts) failed(error, time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.retried++
}

// answered counts an answer. first says that the client has had no other for this entry.
func (c *counts) answered(entry ledger.Entry, outcome Outcome, took time.Duration, first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.audit(entry.Account).Note(entry.ID, outcome.Result.Receipt)
	c.took = append(c.took, took)
	c.at = append(c.at, time.Now())
	if outcome.Result.Replay {
		c.replayed++
	}
	switch {
	case !first:
	case outcome.Status == projected.Projected:
		c.projected++
	default:
		c.committed++
	}
}

// audit returns that of an account, a new one if there is none.
func (c *counts) audit(account string) *ledger.Audit {
	if c.told == nil {
		c.told = map[string]*ledger.Audit{}
	}
	if c.told[account] == nil {
		c.told[account] = &ledger.Audit{}
	}
	return c.told[account]
}

// Sweep is the Run of a sweeper that looks every 50 ms.
func Sweep(s *projected.Sweeper[string, string]) func(context.Context) error {
	s.Every = schedule.Spaced(50 * time.Millisecond)
	s.MaxBackoff = time.Second
	s.OnVisit = CountVisit
	return s.Run
}

var visits atomic.Int64

// CountVisit counts a visit of a sweeper: for its OnVisit.
func CountVisit(string, projected.Projection[string], error) { visits.Add(1) }

// progress prints a line every second, until ctx ends.
func (r *run) progress(ctx context.Context) {
	for schedule.Sleep(ctx, time.Second) == nil {
		r.mu.Lock()
		saved, ahead := r.projected+r.committed, r.committed
		r.mu.Unlock()
		r.say("  %d entries saved so far, %d of them before their view could take them", saved, ahead)
	}
}

// phase announces the next phase of the run.
func (r *run) phase(format string, args ...any) {
	r.say("Phase %d: %s", r.phases.Add(1), fmt.Sprintf(format, args...))
}

// say prints a line that begins with the time since the start.
func (r *run) say(format string, args ...any) {
	r.println(fmt.Sprintf("%6.1fs  %s", time.Since(r.began).Seconds(), fmt.Sprintf(format, args...)))
}

// println prints one whole line at a time: the clients, the outage and the progress are goroutines
// of their own.
func (r *run) println(line any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintln(r.stderr, line)
}

// table prints what the clients were told, and what it cost.
func (r *run) table(w io.Writer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	slices.Sort(r.took)
	mean := 0.0
	if n := batches.Load(); n > 0 {
		mean = float64(batched.Load()) / float64(n)
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	defer t.Flush()
	fmt.Fprintf(t, "\nEntries saved\t%d\n", r.projected+r.committed)
	fmt.Fprintf(t, "  in the view at once (status Projected)\t%d\n", r.projected)
	fmt.Fprintf(t, "  in the view later (status Committed)\t%d\n", r.committed)
	fmt.Fprintf(t, "Duplicates recognized, and not booked again\t%d\n", r.replayed)
	fmt.Fprintf(t, "Store errors that the pipeline retried\t%d\n", retries.Load())
	fmt.Fprintf(t, "Errors that reached a client, which sent again\t%d\n", r.retried)
	fmt.Fprintf(t, "Sweeper's attempts to catch a view up\t%d\n", visits.Load())
	fmt.Fprintf(t, "Batches\t%d, of %.1f entries on average\n", batches.Load(), mean)
	tenth := (len(r.at) + 9) / 10
	fmt.Fprintf(t, "Answers per second\t%.0f at the start, %.0f at the end\n", rate(r.at[:tenth]), rate(r.at[len(r.at)-tenth:]))
	fmt.Fprintf(t, "Time to an answer\t%v median, %v p99\n", r.percentile(50), r.percentile(99))
}

// rate returns how many answers came a second, 0 if it cannot be told.
func rate(at []time.Time) float64 {
	if len(at) == 0 || at[0].Equal(at[len(at)-1]) {
		return 0
	}
	return float64(len(at)-1) / at[len(at)-1].Sub(at[0]).Seconds()
}

func (c *counts) percentile(p int) time.Duration {
	if len(c.took) == 0 {
		return 0
	}
	return c.took[(len(c.took)-1)*p/100].Round(10 * time.Microsecond)
}
