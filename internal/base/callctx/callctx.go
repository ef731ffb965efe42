// Package callctx holds the context values that one package of goferry passes to another. They
// travel in the context because the user's functions and store wrappers lie between the layers.
// docs/dev/context.md lists them all.
//
// Package fold imports this package, so it may use only the standard library.
package callctx

import (
	"context"
	"math/rand/v2"
	"time"
)

// Jitter returns a random number in [0, 1). Package servicesim replaces it, to seed its own histories.
var Jitter = rand.Float64

// CallProgress receives the reports of a call about its progress. The ferry that makes the call implements it.
type CallProgress interface {
	// Submitted says how the inputs of the call were submitted.
	Submitted() Submitted
	// SubmittedInputs returns a slice of the inputs as they were submitted. It is empty once their callers have been answered.
	SubmittedInputs() any
	// HasRead reports that the first read of the call has succeeded.
	HasRead()
	// ReadRecovered reports that a read has succeeded after the previous attempt's read had failed.
	ReadRecovered()
	// Retrying reports that an attempt has failed with err, and is going to be repeated.
	Retrying(err error)
	// CommitTimedOut reports that the commit has failed, because it had to end reserve before the call's deadline.
	CommitTimedOut(deadline time.Time, reserve time.Duration)
	// BeginProjection reports that the call's requests are those of a view, until EndProjection. The pairs may be nested.
	BeginProjection()
	EndProjection()
	// Tell sets the provisional results: what the call would return if it ended now. It takes a
	// func(I) (O, bool), where I and O are the input and output types of the call. That function returns the
	// output for an input, if there is one, and may be called concurrently. Tell(nil) removes it.
	Tell(answers any)
	// ConvertAnswers is for a wrapper that changes the input and output types of the call. The ferry passes the argument
	// of Tell through convert, which returns a function of the ferry's own types, or nil. It must not block or panic.
	ConvertAnswers(convert func(answers any) any)
	// CanDetach reports whether the ferry has opted in to FollowUp.
	CanDetach() bool
	// FollowUp runs work, which the commit does not depend on, and waits for it for as long as the
	// ferry can afford.
	FollowUp(ctx context.Context, work Work) WorkState
}

// Work is a projection, which must not panic. If later commits of its key can make it fail, it calls failed
// after each failed attempt, and says whether the cause was a conflict.
type Work func(ctx context.Context, failed func(conflict bool)) error

// WorkState is the state of the work when [CallProgress].FollowUp returns.
type WorkState int

const (
	// Finished means that the work has returned.
	Finished WorkState = iota
	// Detached means that it continues in the background, until the deadline of the call.
	Detached
	// Skipped means that it was not started, because earlier work still hangs.
	Skipped
)

// CallProgressKey is the key of the [CallProgress] in the context of a ferry's call.
type CallProgressKey struct{}

// CallProgressOf returns the CallProgress of ctx, if it has one.
func CallProgressOf(ctx context.Context) (CallProgress, bool) {
	callProgress, ok := ctx.Value(CallProgressKey{}).(CallProgress)
	return callProgress, ok
}

// NoStateKey is in the context of a log's Read if the caller does not need the state.
type NoStateKey struct{}

type repairKey struct{ view string }

// WithRepair asks the store to restore rows of view while it locks the view's checkpoint, because
// commits advance the checkpoint too often for a compare-and-swap to succeed. check runs under the
// lock, before the rows are written, and returns an error unless they are still missing.
func WithRepair(ctx context.Context, view string, check func(context.Context) error) context.Context {
	return context.WithValue(ctx, repairKey{view}, check)
}

// RepairOf returns the check that ctx carries for view, or nil.
func RepairOf(ctx context.Context, view string) func(context.Context) error {
	check, _ := ctx.Value(repairKey{view}).(func(context.Context) error)
	return check
}
