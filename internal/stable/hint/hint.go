// Package hint tells an engine what else a commit can do in its transaction. Hints travel in the
// context, through the wrappers of stores and engines. An engine that ignores them is still correct:
// the checkpoints then advance in transactions of their own. The exception is a [Witness], on a database
// that can lose acknowledged writes.
package hint

import (
	"context"
	"sync/atomic"
	"time"
)

// Commit has the hints for one commit of a log.
type Commit struct {
	// Idle names views that have nothing to do for the new entries. The checkpoint of each may advance
	// with the commit, if it was at the end of the log.
	Idle []string
	// Views names transactional views besides that of CommitLogWith. The same holds for them, provided
	// that the transaction runs their functions: see [Commit.Run].
	Views []string
	// Running tells the write function which view to run. It is required with Views. The context cannot
	// say so, because a wrapper may replace that.
	Running *atomic.Int32
	// Unread means that the writer has skipped its read: see [Checker].
	Unread bool
	// Witnesses must all be from the history in which the commit is made.
	Witnesses []*Witness

	_ struct{}
}

func (c Commit) isZero() bool { return len(c.Idle)+len(c.Views)+len(c.Witnesses) == 0 && !c.Unread }

// Checker is an engine that does the checks of the skipped read for an Unread commit. If the log has
// one of the IDs, or other writers are taking turns on the key, the commit is a conflict and does not
// disturb those that share its transaction.
type Checker interface {
	ChecksUnread()
}

type commitKey struct{}

type hinted struct {
	context.Context
	commit Commit
}

func (h *hinted) Value(key any) any {
	if key == (commitKey{}) {
		return &h.commit
	}
	return h.Context.Value(key)
}

// With returns a context with the hints c, in place of any others. The function of a view must get
// the zero Commit, because it may commit to another log.
func With(ctx context.Context, c Commit) context.Context {
	if c.isZero() && Of(ctx).isZero() {
		return ctx
	}
	return &hinted{ctx, c}
}

// Of returns the hints of ctx.
func Of(ctx context.Context) Commit {
	if c, ok := ctx.Value(commitKey{}).(*Commit); ok {
		return *c
	}
	return Commit{}
}

// Run calls the write function of CommitLogWith for view i, where 0 is the view of that call, and those
// of c.Views follow. The calls for one commit must not overlap.
func (c Commit) Run(ctx context.Context, i int, write func(context.Context, any) error, tx any) error {
	if c.Running != nil {
		c.Running.Store(int32(i))
	}
	return write(ctx, tx)
}

type viewTimeoutKey struct{}

// WithViewTimeout returns the context for the write function of an engine on which a view may run for
// timeout inside a commit. Zero leaves the default.
func WithViewTimeout(ctx context.Context, timeout time.Duration) context.Context {
	if timeout == 0 || timeout == ViewTimeout(ctx) {
		return ctx
	}
	return context.WithValue(ctx, viewTimeoutKey{}, timeout)
}

// ViewTimeout returns how long a view may run inside a commit, by default a second. It has
// [CatchUpFactor] times as long to catch up.
func ViewTimeout(ctx context.Context) time.Duration {
	if timeout, ok := ctx.Value(viewTimeoutKey{}).(time.Duration); ok {
		return timeout
	}
	return time.Second
}

// CatchUpFactor is explained at [ViewTimeout].
const CatchUpFactor = 5
