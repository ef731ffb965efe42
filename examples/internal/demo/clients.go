package demo

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// counts are what the clients were told.
type counts struct {
	mu                            sync.Mutex
	projected, committed, retried int
	sentTwice                     int // Duplicates whose client had an answer already.
	bookedUnnoticed               int // Duplicates that were their client's first answer.
	took                          []time.Duration
	at                            []time.Time              // When each answer came.
	told                          map[string]*ledger.Audit // By accounts.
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

	switch {
	case outcome.Result.Replay && first:
		c.bookedUnnoticed++
	case outcome.Result.Replay:
		c.sentTwice++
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

// Sweep returns the Run of a sweeper, after [TuneSweeper].
func Sweep(s *projected.Sweeper[string, string]) func(context.Context) error {
	TuneSweeper(s)
	return s.Run
}

// TuneSweeper counts a sweeper's visits, and makes it look every 50 ms, because a run lasts only seconds.
func TuneSweeper(s *projected.Sweeper[string, string]) {
	s.Every = schedule.Spaced(50 * time.Millisecond)
	s.MaxBackoff = time.Second
	s.OnVisit = func(string, projected.Projection[string], error) { visits.Add(1) }
}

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

// say prints a line that begins with the time since the start. With -brief it prints nothing.
func (r *run) say(format string, args ...any) {
	if r.options.Brief {
		return
	}
	r.println(fmt.Sprintf("%6.1fs  %s", time.Since(r.began).Seconds(), fmt.Sprintf(format, args...)))
}

// println prints one whole line at a time: the clients, the outage and the progress are goroutines
// of their own.
func (r *run) println(line any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintln(r.stderr, line)
}
