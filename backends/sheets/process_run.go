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

// ProcessOptions limit one call of [Queue.ProcessTaskQueue]. The zero value sets no limits.
type ProcessOptions struct {
	// MaxTransactions is how many transactions the call may run. Default all.
	MaxTransactions int
	// MaxRuntime is how long the call may start transactions. It then returns its progress without
	// an error. If the service blocks a batch that has started, the call fails at most ten seconds
	// after MaxRuntime. Default no limit.
	MaxRuntime time.Duration
	_          struct{}
}

// Progress reports what one call did and what remains.
type Progress struct {
	// Done counts the transactions that the call applied to the tables, and Failed those that it
	// ended with a [Code].
	Done, Failed int
	// Recovered counts the transactions that a user or other software had left unfinished. The call
	// compared them with the tables and marked them done, failed or pending. Only those marked
	// pending may also count in Done or Failed.
	Recovered int
	// Waiting has a [*WaitingError] for every queued transaction without a final status, by ID.
	Waiting map[string]error
}

// ProcessTaskQueue applies queued transactions, one per batch. It blocks until none can run, a
// limit in the options is reached, or ctx ends. It retries conflicts with other writers. After an
// error, call it again from any process: everything that it did is complete and counted in the
// returned Progress.
func (q *Queue) ProcessTaskQueue(ctx context.Context, opts ProcessOptions) (Progress, error) {
	return q.process(ctx, opts, 1, new(bool))
}

// ProcessTaskQueueBulk is [Queue.ProcessTaskQueue] with as many transactions in each batch as one
// request holds, which is faster.
func (q *Queue) ProcessTaskQueueBulk(ctx context.Context, opts ProcessOptions) (Progress, error) {
	return q.process(ctx, opts, unbounded, new(bool))
}

func (q *Queue) process(ctx context.Context, opts ProcessOptions, batch int, wrote *bool) (Progress, error) {
	p := q.newPass(opts, batch)
	if !p.until.IsZero() {
		late, cancel := context.WithDeadline(ctx, p.until.Add(grace))
		defer cancel()
		ctx = late
	}
	p.asked = q.clock.Add(1)
	err := p.pass(ctx, wrote)
	return p.progress, err
}

// grace is how much longer than MaxRuntime a call may take to finish what is under way.
const grace = 10 * time.Second

// Resume applies the queued transactions of all processes. It returns a [*WaitingError] for each
// that still waits, by ID.
func (q *Queue) Resume(ctx context.Context) (map[string]error, error) {
	if _, err := q.fresh(ctx); err != nil {
		return nil, err
	}
	return write.Provide(&caller{Queue: q}).Resume(ctx, q.id)
}

// Run applies transactions as they are queued, until ctx ends, and returns ctx.Err(). With
// [SyncSweeper] it also syncs the visible sheets. Any number of processes may run it at once. An
// idle queue costs about four reads a minute. Run passes each of its sweepers to sweeper before
// starting it, so that hooks can be set. If sweeper is nil, failures go to the default logger.
//
// Run also cleans up if [Config].Cleanup is set, and with SyncSweeper imports edits about once a
// minute ([Table].Edits). Failures of these two always go to the default logger.
//
// Two warnings go there too. About a minute after Run starts, and then about every hour, it warns if the
// spreadsheet is at least half full. About once a minute, it warns if further transactions have failed, unless
// their code is [CodeConflict], [CodeDependencyFailed] or [CodeDiscarded].
//
// A job that exits after its writes leaves Run no time to sync or clean up. Let it call [Queue.SyncProjection] for
// each table, and [Queue.Cleanup], before [Queue.Close]. With SyncSweeper, a Close within a minute of the start of Run
// warns of the configured tables whose visible sheets are behind, unless the process has asked for their sync.
//
// Syncs and cleanups give precedence to callers. While Run syncs, a tenth of the write quota and a
// fifth of the read quota are set aside for them, and beyond that they use only what callers leave.
// The exception is the comparison of a large visible sheet, once it has taken a minute or while a call of
// [Queue.SyncProjection] waits for it.
func (q *Queue) Run(ctx context.Context, sweeper func(*projected.Sweeper[string, string])) error {
	if q.config.Sync == SyncSweeper {
		release := q.pacer.Reserve()
		defer release()
		q.shortRun.noteRun()
	}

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
		if err != nil || st.pending() && !q.aboutToApply() {
			yield(q.id, err)
		}
	}
}

// aboutToApply reports whether a call of [Queue.Submit] is between its two commits. The second one applies
// everything that is pending, so a sweeper would only be in its way.
func (q *Queue) aboutToApply() bool {
	q.mu.Lock()
	applyNext := q.applyNext
	q.mu.Unlock()
	return applyNext && q.upkeep.hasSubmits()
}
