package projected

import (
	"cmp"
	"context"
	"slices"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/internal/base/redact"
	"github.com/goferry/goferry/internal/base/unshare"
	"github.com/goferry/goferry/schedule"
)

// mayAnswerEarly reports whether a ferry may answer the callers of committed inputs without waiting for the view.
// schedule.Holding forbids that, because the commit may be part of a transaction that can still roll back.
// Holding shows as a nil value for schedule.SlotKey.
func mayAnswerEarly(ctx context.Context) (callctx.CallProgress, bool) {
	callProgress, inFerry := callctx.CallProgressOf(ctx)
	return callProgress, inFerry && ctx.Value(schedule.SlotKey{}) != nil
}

// projectInFerry projects a committed record that is pending, and lets the ferry answer the callers if that takes too long.
func (b *bound[R, E, K, I, ID, S, O]) projectInFerry(
	ctx context.Context, callProgress callctx.CallProgress, key K, inputs []I, results []O, record *S,
	earlier []*ticket, releaseTicket *func(),
) []Outcome[E, O] {
	callProgress.Tell(b.earlyOutcomes(inputs, results))
	defer callProgress.Tell(nil)

	if !callProgress.CanDetach() {
		pending, cause := b.projectCommitted(ctx, key, inputs, record, earlier, nil)
		return b.outcomes(inputs, results, pending, cause)
	}

	// The projection may outlive this call. So the projection releases the [ticket] that makes a sweeper's visits
	// to the key wait.
	releaseAfterProjection := *releaseTicket
	*releaseTicket = releaseNothing
	pending, cause := b.projectAsFollowUp(ctx, callProgress, key, inputs, *record, earlier, releaseAfterProjection)
	return b.outcomes(inputs, results, pending, cause)
}

// earlyOutcomes returns the function with which a ferry answers an input if the projection does not return in time:
// see [callctx.CallProgress]. The function finds the input by its ID, because a wrapper between the ferry and
// [Provided.Call] may have reordered the inputs. Inputs that share an ID may have different results, so the function
// answers none of those.
func (b *bound[R, E, K, I, ID, S, O]) earlyOutcomes(inputs []I, results []O) func(I) (Outcome[E, O], bool) {
	return func(input I) (outcome Outcome[E, O], known bool) {
		id := b.w.Fold.ID(input)
		hasID := func(other I) bool { return b.w.Fold.ID(other) == id }

		i := slices.IndexFunc(inputs, hasID)
		if i < 0 || slices.ContainsFunc(inputs[i+1:], hasID) {
			return Outcome[E, O]{}, false
		}
		return Outcome[E, O]{Status: Committed, Result: results[i], Err: ErrStillProjecting}, true
	}
}

// projectAsFollowUp has the ferry run the projection of a [Provided.Call]. The ferry may stop waiting for the
// projection, or not start it at all. In both cases the error is [ErrStillProjecting]. releaseTicket is called when
// the projection has ended, or at once if it is not started.
func (b *bound[R, E, K, I, ID, S, O]) projectAsFollowUp(
	ctx context.Context, callProgress callctx.CallProgress, key K, inputs []I, record S,
	earlier []*ticket, releaseTicket func(),
) (Projection[ID], error) {
	inputs = slices.Clone(inputs) // The caller may reuse the slice once Provided.Call has returned.
	key = unshare.Copy(key)
	b = b.withCopiedIDs(inputs)

	var pending Projection[ID]
	cause := ErrGoexit // It is replaced unless the projection ends its goroutine.
	progress := callProgress.FollowUp(ctx, func(ctx context.Context, onFailure func(conflict bool)) error {
		defer releaseTicket()

		// The ferry needs to hear of failed attempts only if later commits of the key can make the projection fail,
		// by changing the fence of the record. In a log they cannot, because a checkpoint has a fence of its own,
		// which commits do not change.
		if _, isLog := any(&record).(checkpointed); isLog {
			onFailure = nil
		}
		cause = runRecovered(func() (err error) {
			pending, err = b.projectCommitted(ctx, key, inputs, &record, earlier, onFailure)
			return err
		})

		// To the ferry, a projection that leaves any entry pending has failed. It may log the error.
		for _, reason := range pending {
			return redact.Error(cmp.Or(cause, reason, ErrNoCause))
		}
		return redact.Error(cause)
	})

	if progress == callctx.Finished {
		return pending, cause
	}
	if progress == callctx.Skipped {
		releaseTicket()
		b.leaveToSweepers(key)
	}
	return nil, ErrStillProjecting
}

// withCopiedIDs returns b for a projection that may outlive the callers of inputs. If that reads the record again, it
// looks up copies of their IDs. If a function of the user panics, the result is b, whose read then reports the panic.
func (b *bound[R, E, K, I, ID, S, O]) withCopiedIDs(inputs []I) (result *bound[R, E, K, I, ID, S, O]) {
	fold := &b.w.Fold
	if fold.ReadFor == nil || !unshare.IsString[ID]() {
		return b
	}

	result = b
	var ignored error
	defer failure.Recover(&ignored)

	ids := make([]ID, len(inputs))
	for i, input := range inputs {
		ids[i] = fold.ID(input)
		if fold.Refs != nil {
			ids = append(ids, fold.Refs(input)...)
		}
	}
	unshare.All(ids)

	copied := *b
	copied.w.Fold.ID = func(I) (unused ID) { return unused }
	copied.w.Fold.Refs = nil
	copied.w.Fold.ReadFor = func(env R, ctx context.Context, key K, _ []ID) (S, error) {
		return fold.ReadFor(env, ctx, key, ids)
	}
	return &copied
}
