package sheets

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// passing is one pass over the queue: the work of one call of [Queue.ProcessTaskQueue].
type passing struct {
	*Queue
	until    time.Time       // when it stops starting transactions, zero for never
	room     int             // how many transactions it may still run
	limit    int             // how many may be in one batch
	batch    int             // how many the next batch gets: fewer than limit after the service refused one
	later    map[string]bool // transactions whose attempt failed, which it leaves to a later pass
	progress Progress
	asked    int64 // the time of Queue.clock from which on it must see everything
}

func (q *Queue) newPass(opts ProcessOptions, batch int) *passing {
	p := &passing{Queue: q, room: cmp.Or(max(0, opts.MaxTransactions), unbounded), limit: batch, batch: batch, later: map[string]bool{}}
	if opts.MaxRuntime > 0 {
		p.until = time.Now().Add(opts.MaxRuntime)
	}
	return p
}

// unbounded puts as many transactions into a batch as fit a request.
const unbounded = 1 << 30

func (p *passing) expired() bool { return !p.until.IsZero() && !time.Now().Before(p.until) }

// pass prepares and runs transactions until none is left that can run now. Each step is a turn of
// its own, and at most one commit: so other operations come in between. Its error is an *Error.
// wrote is as for [Queue.turnOf].
func (p *passing) pass(ctx context.Context, wrote *bool) error {
	for more := true; more; {
		err := p.turnOf(ctx, wrote, func(ctx context.Context) (err error) {
			_, more, err = p.next(ctx)
			more = more && !p.emptied()
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// emptied reports whether the last step left nothing open. Another turn would find that out only
// after the gap for other processes.
func (p *passing) emptied() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last != nil && !p.last.pending()
}

// next does one step, and returns the state that it read before. The caller has the turn.
func (p *passing) next(ctx context.Context) (st *state, more bool, err error) {
	st, err = p.readSince(ctx, p.asked)
	if err == nil && st.dependsOnEnded() {
		st, err = p.readWhole(ctx, p.asked)
	}
	if err != nil {
		return nil, false, err
	}
	more, err = p.step(ctx, st)
	return st, more, err
}

// step does what comes next after st, and reports whether there may be more to do.
func (p *passing) step(ctx context.Context, st *state) (more bool, err error) {
	switch d := p.plan(st); {
	case d.prepares() || len(st.duplicates) > 0:
		return true, p.prepare(ctx, st, d)
	case len(d.run) > 0:
		return true, p.run(ctx, st, d.run)
	default:
		p.progress.Waiting = d.waiting
		return false, nil
	}
}

func (p *passing) plan(st *state) plan {
	return planner{
		now: time.Now(), lease: p.config.Lease, maxAttempts: p.config.MaxAttempts, later: p.later,
		closed: p.expired(), room: min(p.room, p.batch), weight: maxRequest - overhead,
	}.plan(st)
}

// release records an attempt that failed. Without attempts left the group fails.
func (p *passing) release(ctx context.Context, st *state, g *group, code Code, why string) (err error) {
	// If the attempt cannot be recorded either, skipping the group would end the pass without an error.
	defer func() { p.later[g.id] = err == nil }()

	if g.attempts()+1 >= p.config.MaxAttempts {
		return p.end(ctx, st, g, CodeRetryLimitExceeded, string(code)+": "+why)
	}
	_, err = p.commit(ctx, st, change{rows: g.tried(time.Now(), StatusPending, string(code), why)})
	return err
}

// end makes one group fail.
func (p *passing) end(ctx context.Context, st *state, g *group, code Code, why string) error {
	_, err := p.commit(ctx, st, change{rows: g.tried(time.Now(), StatusFailed, string(code), why)})
	if err == nil {
		p.progress.Failed++
	}
	return err
}

// group returns an open group by its id, or nil.
func (s *state) group(id string) *group {
	i := slices.IndexFunc(s.groups, func(g *group) bool { return g.id == id })
	if i < 0 {
		return nil
	}
	return s.groups[i]
}
