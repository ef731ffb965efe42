package sheets

import (
	"context"
	"iter"
	"log/slog"
	"sync"
	"time"

	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// ProcessOptions bound one call of [Queue.ProcessTaskQueue]. The zero value bounds nothing.
type ProcessOptions struct {
	// MaxTransactions is how many transactions the call may run. Default all.
	MaxTransactions int
	// MaxRuntime is how long the call may go on starting transactions. After it the call returns
	// what it has done so far, without an error. A transaction that is claimed and not tried by
	// then goes back into the queue, and keeps its attempts. If the service does not let that
	// through, the call fails, ten seconds after MaxRuntime at the latest. Default no limit.
	MaxRuntime time.Duration
	_          struct{}
}

// Progress is what one call has done, and what it left.
type Progress struct {
	// Done counts the transactions that the call applied to the tables, and Failed those that it
	// ended with a [Code].
	Done, Failed int
	// Recovered counts the transactions that a person, or another kind of writer, had left half
	// way. The call compared them with the tables, and marked them as done, as failed, or as
	// pending again. Only the last ones may count in Done or Failed, too.
	Recovered int
	// Waiting has a [*WaitingError] for every transaction that is in the queue and has no verdict
	// yet, by its id.
	Waiting map[string]error
}

// ProcessTaskQueue applies the transactions in the queue, one in each batch, and blocks until none
// is left that can run, the options end it, or ctx ends. When other writers get in its way it tries
// again. After an error call it again, from any process: everything that it did is complete, and
// the returned Progress counts it.
func (q *Queue) ProcessTaskQueue(ctx context.Context, opts ProcessOptions) (Progress, error) {
	return q.process(ctx, opts, 1)
}

// ProcessTaskQueueBulk is [Queue.ProcessTaskQueue] with as many transactions in each batch as one
// request holds, which is faster.
func (q *Queue) ProcessTaskQueueBulk(ctx context.Context, opts ProcessOptions) (Progress, error) {
	return q.process(ctx, opts, unbounded)
}

func (q *Queue) process(ctx context.Context, opts ProcessOptions, batch int) (Progress, error) {
	ctx, _ = noting(ctx)
	p := q.newPass(opts, batch)
	if !p.until.IsZero() {
		late, cancel := context.WithDeadline(ctx, p.until.Add(grace))
		defer cancel()
		ctx = late
	}
	p.asked = q.clock.Add(1)
	err := p.pass(ctx)
	return p.progress, err
}

// grace is how much longer than MaxRuntime a call may take to finish what is under way.
const grace = 10 * time.Second

// Resume applies what is in the queue, whoever left it there. It returns the transactions that
// still wait, by id, each with a [*WaitingError].
func (q *Queue) Resume(ctx context.Context) (map[string]error, error) {
	if _, err := q.fresh(ctx); err != nil {
		return nil, err
	}
	return write.Provide(&caller{Queue: q}).Resume(ctx, q.id)
}

// Run applies the queue whenever something is in it, until ctx ends, and returns ctx.Err(). With
// [SyncSweeper] it also brings the visible sheets up to date. Any number of processes may run it at
// once. An idle queue costs about four reads a minute. Run calls sweeper
// with each of its sweepers before that starts, to set the hooks. If it is nil, failures are logged
// to the default logger.
//
// Run also cleans up if [Config].Cleanup is set, and with SyncSweeper imports edits about once a
// minute ([Table].Edits). Failures of these two always go to the default logger.
func (q *Queue) Run(ctx context.Context, sweeper func(*projected.Sweeper[string, string])) error {
	every := schedule.Spaced(15 * time.Second).Jittered()
	queue := projected.NewSweeper(write, &caller{Queue: q}, (*caller).pendingKeys)
	views := projected.NewSweeper(visible, q, (*Queue).behindTables)
	var running sync.WaitGroup
	for _, s := range []*projected.Sweeper[string, string]{queue, views} {
		if s == views && q.config.Sync != SyncSweeper {
			continue
		}
		s.Every, s.Timeout, s.MinBackoff, s.Concurrency = every, 5*time.Minute, time.Second, 1
		if sweeper != nil {
			sweeper(s)
		} else {
			s.LogTo(slog.Default())
		}
		running.Go(func() { _ = s.Run(ctx) }) // It ends only when ctx does.
	}
	for _, c := range chores(q) {
		running.Go(func() { c.repeat(ctx, q.id) })
	}
	running.Wait()
	return ctx.Err()
}

func (q *Queue) pendingKeys(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		st, err := q.read(ctx)
		if err != nil || st.pending() {
			yield(q.id, err)
		}
	}
}
