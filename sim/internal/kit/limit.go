package kit

import (
	"context"
	"errors"

	"github.com/goferry/goferry/failure"
)

// Limit is something that a store refuses as too large.
type Limit struct {
	// Err is the error that the store must return, or one that it must wrap.
	Err error
	// Fits returns the inputs of a call that is just within the limit, and Over those of a call
	// that exceeds it.
	Fits, Over func(key any) (inputs any)
}

// Check submits a call that fits, one that does not, and then again one that fits.
func (l Limit) Check(ctx context.Context, store *Store) *Violation {
	if v := l.fits(ctx, store, store.NewKey()); v != nil {
		return v
	}
	s := newSession(store)
	answers, err := store.Submit(ctx, s.key, l.Over(s.key))
	if err := store.awaitRecovery(ctx, s.key); err != nil { // A server may close the connection of a request that is too large.
		return broke(GoesOn, "reads have failed ever since a call that exceeds the limit: %v.\nLikely cause: %s", err, CauseFatalRequest)
	}
	s.look(ctx)
	switch {
	case s.broken != nil:
		return s.broken
	case err != nil && s.state.Writes() > 0:
		return broke(Named, "a call that exceeds the limit failed with %s, and the log holds %d entries of it", firstLine(err), len(s.state.Log))
	case err != nil && !l.named(err):
		return broke(Named, "a call that exceeds the limit failed with %s: either this error is not %q, or its NotWritten method does not return true", firstLine(err), l.Err)
	case err == nil:
		if v := l.judge(answers); v != nil {
			return v
		}
	}
	if v := l.fits(ctx, store, store.NewKey()); v != nil || err == nil {
		return v
	}
	return l.fits(ctx, store, s.key)
}

func (l Limit) fits(ctx context.Context, store *Store, key any) *Violation {
	answers, err := store.Submit(ctx, key, l.Fits(key))
	for _, a := range answers {
		err = errors.Join(err, a.Err)
	}
	if err != nil {
		return broke(Accepted, "a call that is just within the limit was not written and projected: %s", firstLine(err))
	}
	store.longest.note(len(answers))
	return nil
}

// judge checks a call whose commit was within the limit, so that its projection must exceed it.
func (l Limit) judge(answers []Answer) *Violation {
	for _, a := range answers {
		switch {
		case a.Projected:
		case l.named(a.Err):
			return nil
		default:
			return broke(Named, "a call that exceeds the limit was committed, and its projection failed with %s: either this error is not %q, or its NotWritten method does not return true", firstLine(a.Err), l.Err)
		}
	}
	return broke(Named, "a call that exceeds the limit was accepted")
}

func (l Limit) named(err error) bool { return errors.Is(err, l.Err) && failure.IsNotWritten(err) }
