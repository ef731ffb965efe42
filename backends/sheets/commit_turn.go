package sheets

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/schedule"
)

const (
	// patience is how long an operation may go on without getting anywhere. It is longer than the
	// minute for which a quota is given.
	patience = 2 * time.Minute
	// slot is how long a process leaves the queue to each of the others after its own turn. The usual
	// quota allows two writes in that time, and a turn is often as many.
	slot = 2 * time.Second
	// greed is how long a process goes on without a pause while it knows of no other.
	greed = 30 * time.Second
	// maxUnusedGaps is how often a process waits for others in vain before it takes them to have exited, as
	// sheetsq and other short jobs do.
	maxUnusedGaps = 2
	// announceAfter is how often an operation is overtaken before each call of [Queue.announce]. Once is not
	// enough, because the others forget a process that leaves their gaps unused.
	announceAfter = 2
	// maxLosses is how many batches of one operation the service may fail although it takes other writes.
	maxLosses = 4
)

// errPatience is the cause of a context that ended because of patience.
var errPatience = errors.New("sheets: nothing got through for two minutes")

// contested repeats an operation that another process overtook until the context ends. The delay is
// that of [Queue.giveWay].
var contested = schedule.WhileFailure(schedule.Forever(), (*Error).overtaken)

// overtaken reports whether the operation did nothing and may succeed when it starts from a new
// read.
func (e *Error) overtaken() bool {
	return errors.Is(e.Err, fence.ErrConflict) || errors.Is(e.Err, fence.ErrLost) && !e.final || errors.Is(e.Err, errMoved)
}

// losses counts the batches of one operation that the service has failed for no stated reason. It may
// do that for ever, and an operation that went on until its deadline would end with an unknown outcome.
type losses int

// count returns err, which is final if it is one loss too many.
func (n *losses) count(err *Error) *Error {
	failure, known := errors.AsType[*grid.Failure](err)
	if !errors.Is(err, fence.ErrLost) || known && failure.Kind == grid.Throttled {
		return err
	}

	*n++
	counted := *err
	counted.final = *n >= maxLosses
	return &counted
}

// patient returns a context that ends when an operation gets nowhere.
func patient(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, patience, errPatience)
}

// patiently calls read, and gives up when it gets nowhere. It is for operations of many reads, which may
// take longer together.
func patiently[T any](ctx context.Context, read func(context.Context) (T, error)) (T, error) {
	ctx, cancel := patient(ctx)
	defer cancel()
	return read(ctx)
}

// turn runs op, which reads and then commits, when it is its turn: the operations of this process
// come one after the other, in the order in which they asked. If another process commits between
// the read and the commit of op, op runs again, in a new turn. This is the only place that repeats
// operations, beside the folds, which take their turn by [caller.readInTurn].
//
// An operation of many commits takes a turn for each step, so that it keeps nobody waiting. The
// error is an *Error.
func (q *Queue) turn(ctx context.Context, op func(context.Context) error) error {
	return q.turnOf(ctx, new(bool), op)
}

// turnFunc is [Queue.turnOf] or [Queue.backgroundTurn].
type turnFunc func(ctx context.Context, wrote *bool, op func(context.Context) error) error

// turnOf is turn for a call of several turns. wrote records whether one of them has committed, so
// that the error of a later one does not say that nothing was written.
func (q *Queue) turnOf(ctx context.Context, wrote *bool, op func(context.Context) error) error {
	return q.attempts(ctx, wrote, op, func(ctx context.Context, work func(context.Context) error) error {
		return q.holding(ctx, wrote, func() error {
			if err := q.giveWay(ctx); err != nil {
				return err
			}
			return work(grid.OnCredit(ctx))
		})
	})
}

// attempts runs op until it is not overtaken. inTurn runs one attempt.
func (q *Queue) attempts(ctx context.Context, wrote *bool, op func(context.Context) error,
	inTurn func(context.Context, func(context.Context) error) error,
) error {
	ctx, cancel := patient(ctx)
	defer cancel()

	var lost losses
	tries := 0
	work := func(ctx context.Context) error {
		if tries > 0 && tries%announceAfter == 0 && lost == 0 {
			if err := q.announce(ctx); err != nil {
				return err
			}
		}
		tries++
		return op(ctx)
	}

	_, err := schedule.Retry(ctx, contested, func(ctx context.Context) (_ struct{}, err error) {
		defer failure.Recover(&err) // In the user's HTTP client.
		if err := inTurn(ctx, work); err != nil {
			return struct{}{}, lost.count(errorOf(q.diagnose(ctx, err)))
		}
		return struct{}{}, nil
	})
	if err != nil {
		return errorAfter(q.explainEnd(ctx, err), *wrote)
	}
	return nil
}

// holding takes the turn, calls f, and releases the turn. It sets wrote if f commits.
func (q *Queue) holding(ctx context.Context, wrote *bool, f func() error) error {
	if err := q.take(ctx); err != nil {
		return err
	}
	defer q.turns.Release(1)

	q.wrote = *wrote
	defer func() { *wrote = q.wrote }()
	return f()
}

// errorAfter is errorOf for a call that may have committed something before err.
func errorAfter(err error, wrote bool) *Error {
	e := *errorOf(err)
	e.wrote = wrote
	return &e
}

// announce makes an empty commit, which is how other processes learn that this one needs a slot. It
// fits into a pause that is too short for an operation of several reads.
func (q *Queue) announce(ctx context.Context) error {
	st, err := q.read(ctx)
	if err == nil {
		defer func(before bool) { q.wrote = before }(q.wrote) // It is no write of the caller's.
		_, err = q.commit(ctx, st, change{})
	}
	return err
}

// take blocks until it is the caller's turn. The caller has to release q.turns.
func (q *Queue) take(ctx context.Context) error {
	if q.turns.Acquire(ctx, 1) != nil {
		return &Error{Code: CodeConflict, Detail: cmp.Or(q.client.LastFailure(), "other operations of this process came first all the time"), Err: context.Cause(ctx)}
	}
	return nil
}

// giveWay waits for other processes, and then for the quota. It does neither between the two commits
// of a [Queue.Submit].
func (q *Queue) giveWay(ctx context.Context) error {
	if err := q.awaitOthers(ctx); err != nil {
		return err
	}

	q.mu.Lock()
	applyNext := q.applyNext
	q.mu.Unlock()
	if applyNext {
		return nil
	}

	if err := q.client.Prepay(ctx); err != nil {
		return q.quotaError(err)
	}
	return nil
}

var errQuota = errors.New("the API quota is exhausted; allow more time, lower the request rate or raise the quota")

// Congestion returns an error that names the API quota while requests have to wait for it, and otherwise nil.
// Retries use up the quota too, so ask [Queue.Outage] first. It does no I/O and does not block.
func (q *Queue) Congestion() error {
	if q.client.OutOfQuota() {
		return errQuota
	}
	return nil
}

// quotaError returns the error of a call whose context ended while it waited for the pacer.
func (q *Queue) quotaError(err error) *Error {
	return &Error{Code: CodeConflict, Detail: cmp.Or(q.Outage(), errQuota).Error(), Err: err}
}

// awaitOthers waits while other processes go first. After a turn, that is a slot for each of them:
// otherwise a process that is always busy would always win, because it knows the newest state and
// others have to read it. After a lost race it is a [Queue.backoff].
func (q *Queue) awaitOthers(ctx context.Context) error {
	q.mu.Lock()
	gap := time.Until(q.gap)
	if gap < -q.gapFor(1) { // There was nothing to do.
		q.rested = time.Now()
	}
	backingOff := q.lost > 0
	if gap > 0 && len(q.met) > 0 && !backingOff {
		q.unusedGaps++ // Until a read shows that another process has committed.
	}
	q.mu.Unlock()
	if err := schedule.Sleep(ctx, gap); err != nil {
		return &Error{Code: CodeConflict, Detail: cmp.Or(q.client.Outage(), "other processes came first all the time"), Err: err}
	}
	return nil
}

// leaveGap is called after a turn, and delays the next one for other processes. It leaves room for a
// newcomer now and then, unless the quota does, because one that never wins cannot be known. q.mu is held.
func (q *Queue) leaveGap() {
	if q.unusedGaps >= maxUnusedGaps {
		clear(q.met)
	}

	others, backlog := q.others(), q.client.Backlog()
	if others == 0 && time.Since(q.rested) > greed && !q.background { // Callers have waited for that already.
		others = 1
	}
	q.gap = time.Now().Add(q.gapFor(others))
	if others > 0 || backlog > q.client.Latency() {
		q.rested = time.Now().Add(max(q.gapFor(others), backlog))
	}
}

// gapFor returns how long to leave the queue to other processes. With a slow service a slot grows to
// fit the calls of a sync, but not so far that this process runs out of patience.
func (q *Queue) gapFor(others time.Duration) time.Duration {
	const calls = 6
	forSyncs := others * calls * q.client.Latency()

	// From five processes on, many races are lost, and the reads after those would use up the read quota. A sync, which
	// needs several reads in a row, would then starve. So each further process adds two slots.
	forReadQuota := (2*others - 3) * slot

	return max(others*slot, min(max(forSyncs, forReadQuota), patience/4))
}

// backoff returns how long to wait after a lost race. It is random, so that those who have lost do not
// meet again, and the shorter the more races were lost. Beside a single other process it does not grow
// with the latency, because a sync needs the winner's gap for its calls. q.mu is held.
func (q *Queue) backoff() time.Duration {
	spread := slot
	if others := q.others(); others > 1 {
		spread = q.gapFor(others)
	}
	return rand.N(spread / (q.lost + 1))
}

// others returns how many other processes have committed lately. q.mu is held.
func (q *Queue) others() time.Duration {
	maps.DeleteFunc(q.met, func(_ string, last time.Time) bool { return time.Since(last) > patience })
	return time.Duration(len(q.met))
}

// caller is the queue as the environment of one call of a fold: the call has its turn from its read
// to its commit. Its projection may run beside the call, and continue after it. It holds Queue.turns exactly
// while its phase is inTurn, and the phase only advances, so the turn is taken and released at most once.
type caller struct {
	*Queue
	phase atomic.Int32
	lost  losses
}

// The phases of a caller.
const (
	beforeTurn = iota
	inTurn
	afterTurn
)

// readShared returns the newest state without a turn, for a call that enqueues nothing.
func (c *caller) readShared(ctx context.Context, _ string) (*state, error) { return c.read(ctx) }

// readInTurn takes the turn if the call does not have it, and returns the newest state. When a
// projection reads again it takes no turn, because the call may have returned and would not release it.
func (c *caller) readInTurn(ctx context.Context, _ string) (*state, error) {
	switch c.phase.Load() {
	case afterTurn:
		return c.read(ctx)
	case beforeTurn:
		if err := c.take(ctx); err != nil {
			return nil, err
		}
		c.phase.Store(inTurn)
		c.upkeep.noteWriter()
	}
	if err := c.giveWay(ctx); err != nil {
		return nil, err
	}
	return c.readWhole(ctx, 0)
}

// commitInTurn is [Queue.commit] for the commit step of a fold.
func (c *caller) commitInTurn(ctx context.Context, st *state, ch change) (*state, error) {
	after, err := c.commit(ctx, st, ch)
	if err != nil {
		return nil, c.lost.count(errorOf(err))
	}
	return after, nil
}

// leave ends the turn, if the call has it.
func (c *caller) leave() {
	if c.phase.Swap(afterTurn) == inTurn {
		c.turns.Release(1)
	}
}
