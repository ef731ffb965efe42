package kit

import (
	"context"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/schedule"
)

// callOrGuess makes a call as the user's program does: with the Guess of its fold, if that has one.
func (s *Store) callOrGuess(do Do, retry schedule.Schedule, ctx context.Context, key any, ns []int) ([]Answer, error) {
	if s.CallWithGuess == nil {
		return s.Call(do, retry, ctx, key, ns)
	}
	return s.CallWithGuess(do, retry, ctx, key, ns)
}

// withoutGuesses returns a copy of s whose calls all begin with a read.
func (s *Store) withoutGuesses() *Store {
	reading := *s
	reading.CallWithGuess = nil
	return &reading
}

// guessing returns the user's Guess for one call, and the Do of that call, which sets [Op].Unread.
func (s *Subject[R, E, K, I, ID, S, O]) guessing(do Do) (func(R, K, []I) (S, bool), Do) {
	var unread []any

	guess := func(env R, key K, inputs []I) (S, bool) {
		for _, input := range inputs {
			unread = append(unread, s.Fold.ID(input))
		}
		return s.Fold.Guess(env, key, inputs)
	}

	marking := func(ctx context.Context, op Op) error {
		if op.Kind == Commit {
			op.Unread = unread
		}
		unread = nil
		return do(ctx, op)
	}
	return guess, marking
}

// checkGuessed checks a commit that has succeeded without a read. The session does not know when the store had the guessed
// record. If that was outdated, entries are lost, which checkState finds.
func (s *session) checkGuessed(who string, op Op, before State) {
	again := among(op.Unread, before.Log)
	if len(again) > 0 {
		s.broke(Once, "%s committed %q on a record from Guess, and Write did not refuse that, although the log was %q", who, again, before.Log)
	}
	s.checkSuccess(who, op, before.stamp, before)
}

// readsAfter reports whether a fold recovers from this error of a guessed commit, at once or with a retry.
func (s *Store) readsAfter(err error) bool {
	atOnce := failure.IsNotWritten(err) && (failure.IsConflict(err) || failure.IsPermanent(err))
	return atOnce || s.Typed(err)
}
