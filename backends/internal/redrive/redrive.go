// Package redrive computes the checkpoint moves behind the Unpark, Retry and Discard of the log stores.
package redrive

import (
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/operator"
	"github.com/goferry/goferry/internal/store/undecoded"
)

// Plan returns the move that an operator has asked for, or nil if there is nothing to do.
type Plan func(mark backends.Mark, left []backends.Left, length int64) (*backends.Move, error)

// Unpark returns the move that reopens the parked entries among left, in a log of this length. It
// returns nil if there are none.
func Unpark(mark backends.Mark, left []backends.Left, length int64) (*backends.Move, error) {
	move := &backends.Move{Shown: mark.Shown, Left: backends.Reopen(left)}
	if len(move.Left) == 0 {
		return nil, nil
	}
	if mark.Shown < length { // Newer entries are waiting already.
		move.Age = backends.KeepAge
	}
	return move, nil
}

// Retry returns the move that restarts the attempts of all entries in left, and requests a retry of
// the blocking entry. It returns nil if no entry has failed, or only that is left and already requested.
func Retry(mark backends.Mark, left []backends.Left, length int64) (*backends.Move, error) {
	move := &backends.Move{Shown: mark.Shown}
	// Every write of a checkpoint looks like another process at work, so repeating a request would delay it.
	if isBlocked(mark) && !operator.HasRetry(mark.Stall) {
		move.Stall = operator.WithRetry(mark.Stall)
	} else if len(left) == 0 {
		return nil, nil
	}
	waiting := mark.Shown < length
	for _, l := range left {
		waiting = waiting || !l.Parked
		move.Left = append(move.Left, backends.Left{Pos: l.Pos, Refusal: backends.Refusal{Since: time.Now(), Cause: l.Cause}})
	}
	if waiting {
		move.Age = backends.KeepAge
	}
	return move, nil
}

// Discard returns the move that drops the entry at pos from a view. The entry must have failed, so
// that a mistyped or repeated command cannot drop a healthy one.
func Discard(mark backends.Mark, left []backends.Left, pos int64) (*backends.Move, error) {
	switch {
	case slices.ContainsFunc(left, func(l backends.Left) bool { return l.Pos == pos }):
		return &backends.Move{Shown: mark.Shown, Done: []int64{pos}, Age: backends.KeepAge}, nil
	case mark.Stall == undecoded.Stall:
		return nil, fmt.Errorf("%w: no entry blocks the view: %s", backends.ErrInvalid, mark.Stall)
	case pos == mark.Shown && isBlocked(mark):
		return &backends.Move{Shown: pos + 1, Age: backends.KeepAge}, nil
	}
	return nil, fmt.Errorf("%w: the view has no skipped, parked or blocking entry at offset %d", backends.ErrInvalid, pos)
}

// isBlocked reports whether the entry at the checkpoint has failed.
func isBlocked(mark backends.Mark) bool {
	return mark.Stall != "" && mark.Stall != undecoded.Stall && !operator.IsOffer(mark.Stall)
}
