package durable

import (
	"context"
	"iter"

	"github.com/goferry/goferry/backends"
)

// Move records the progress of a projection if the store still holds the checkpoint read, and
// returns the new checkpoint with its new fence. It fails permanently if [backends.Move.Check]
// fails, or if move.Shown is past the end of the log.
func (s *LogStore[K, S, ID, T]) Move(ctx context.Context, key K, read backends.Mark, move backends.Move) (backends.Mark, error) {
	return s.move(ctx, key, read, move, s.engine.MoveMark)
}

// moveFunc stores a checkpoint update, under the contract of [LogEngine].MoveMark.
type moveFunc func(ctx context.Context, keyText string, read backends.Mark, move backends.Move) (backends.Mark, error)

// move implements Move and MoveWith. It checks that the update is valid for the checkpoint that the caller has read
// (the parameter read), and stores the update through moveMark.
func (s *LogStore[K, S, ID, T]) move(
	ctx context.Context, key K, read backends.Mark, move backends.Move, moveMark moveFunc,
) (none backends.Mark, err error) {
	keyText, err := prepareKey(ctx, "move", s.keys, key)
	if err != nil {
		return none, err
	}
	if err := move.Check(read); err != nil {
		return none, &backends.Error{Op: "move", Key: key, Class: backends.ErrRefused, Err: err}
	}

	checkpoint, err := moveMark(ctx, keyText, read, move)
	return checkpoint, engineError(ctx, "move", key, err)
}

// Left returns the entries of key that view has skipped, in order.
func (s *LogStore[K, S, ID, T]) Left(ctx context.Context, key K, view string) ([]backends.Left, error) {
	keyText, err := prepareKey(ctx, "left", s.keys, key)
	if err != nil {
		return nil, err
	}

	skipped, err := s.engine.Left(ctx, keyText, view)
	return skipped, engineError(ctx, "left", key, err)
}

// Behind yields the keys on which view is behind, except keys on which it lacks only parked entries.
// It reads page by page, and holds no connection or lock while it yields.
//
// It first completes an unfinished registration of view: see [LogStore.RegisterKey]. If that fails,
// it lists the keys that have a checkpoint, and then yields the error.
func (s *LogStore[K, S, ID, T]) Behind(ctx context.Context, view string) iter.Seq2[K, error] {
	keys := listKeys(ctx, s.keys, func(cursor string) ([]string, string, error) {
		return s.engine.ListBehind(ctx, view, false, cursor)
	})

	return func(yield func(K, error) bool) {
		registerErr := s.finishRegistration(ctx, view)

		endedWithError := false
		for key, err := range keys {
			endedWithError = err != nil
			if !yield(key, err) {
				return
			}
		}

		// One final error is enough to tell the caller that the listing is incomplete.
		if registerErr != nil && !endedWithError {
			var none K
			yield(none, registerErr)
		}
	}
}

// Progress returns the number of logs on which view is behind, and the number of all logs. It
// counts them all, so do not call it often.
func (s *LogStore[K, S, ID, T]) Progress(ctx context.Context, view string) (behind, logs int64, err error) {
	if err := backends.Ended(ctx, "progress", nil); err != nil {
		return 0, 0, err
	}

	behind, logs, err = s.engine.Progress(ctx, view)
	return behind, logs, engineError(ctx, "progress", nil, err)
}

// Lag returns how far view is behind, and how many logs have a parked entry. Its cost grows only
// with the number of pending and parked logs.
func (s *LogStore[K, S, ID, T]) Lag(ctx context.Context, view string) (backends.Lag, error) {
	return readLag(ctx, func(ctx context.Context) (backends.Lag, error) { return s.engine.LagOf(ctx, view) })
}
