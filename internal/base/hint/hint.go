// Package hint has the optional arguments that the callers of a store pass to its engine.
//
// Arguments such as [Commit] travel in the context, so they pass through the wrappers of stores and engines. Most of them
// tell the engine what else a commit can do in its transaction. An engine that ignores them is still correct: the
// checkpoints then advance in transactions of their own. The exception is a [Witness], on a database that can lose
// acknowledged writes.
package hint

import "context"

// Commit has the hints for one commit of a log.
type Commit struct {
	// Idle names views that have nothing to do for the new entries. The checkpoint of each may advance
	// with the commit, if it was at the end of the log.
	Idle []string
	// Unread means that the writer has skipped its read: see bundled.Traits.ChecksUnread.
	Unread bool
	// Witnesses are the fences of other keys' data that the commit depends on: see [Witness].
	Witnesses []*Witness

	_ struct{}
}

func (c Commit) isZero() bool { return len(c.Idle)+len(c.Witnesses) == 0 && !c.Unread }

type commitKey struct{}

// commitContext is a context with the hints of a commit. It takes one allocation, where [context.WithValue] takes two.
type commitContext struct {
	context.Context
	commit Commit
}

func (h *commitContext) Value(key any) any {
	if key == (commitKey{}) {
		return &h.commit
	}
	return h.Context.Value(key)
}

// With returns a context with the hints c, in place of any others. The function of a view must get
// a context with the zero Commit, because it may commit to another log.
func With(ctx context.Context, c Commit) context.Context {
	if c.isZero() && Of(ctx).isZero() {
		return ctx
	}
	return &commitContext{ctx, c}
}

// Of returns the hints of ctx.
func Of(ctx context.Context) Commit {
	if c, ok := ctx.Value(commitKey{}).(*Commit); ok {
		return *c
	}
	return Commit{}
}
