package durable

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/redrive"
)

var (
	_ backends.Parker[string, int] = (*Store[string, int, int])(nil)
	_ backends.Parker[string, int] = (*RowStore[string, int, string, int])(nil)
)

// storedRefusal is the stored form of a [backends.Refusal]. It is JSON, so that people can read it. The two types
// are converted into each other, and so must have the same fields.
type storedRefusal struct {
	Since time.Time `json:"since"`
	Tries int       `json:"tries"`
	Cause string    `json:"cause"`
	// Parked says that sweepers have stopped retrying the record. The engine stores it outside this JSON, because a
	// commit has to clear it and keep the other fields.
	Parked bool `json:"-"`
}

// Refused returns the recorded permanent failure of the record's view, or nil if there is none.
func (r StoredRecord) Refused() *backends.Refusal {
	if r.Refusal == "" {
		return nil
	}

	// The error is ignored: invalid text that another program has written must not make the record unreadable.
	var refusal storedRefusal
	_ = json.Unmarshal([]byte(r.Refusal), &refusal)
	refusal.Parked = r.Parked
	return (*backends.Refusal)(&refusal)
}

// Refuse stores next as the refusal of record if the store still holds record. It fails with
// [backends.ErrConflict] otherwise, or if record is not pending. The zero Refusal removes the
// stored one. The record gets a new fence and stays pending.
func (s *recordStore[K, B]) Refuse(ctx context.Context, key K, record backends.Record[B], next backends.Refusal) error {
	return s.writeExisting(ctx, "refuse", key, record.Fence, func(keyText string) error {
		return s.writeRefusal(ctx, keyText, record.Fence, next)
	})
}

// writeRefusal stores refusal, which describes the permanent failures of a view, in the record with this fence. The
// zero Refusal removes the stored one.
func (s *recordStore[K, B]) writeRefusal(ctx context.Context, keyText string, fence backends.Fence, refusal backends.Refusal) error {
	if refusal == (backends.Refusal{}) {
		return s.engine.Refuse(ctx, keyText, fence, "", false)
	}

	refusal.Since = refusal.Since.UTC().Truncate(time.Millisecond)
	encoded, err := json.Marshal(storedRefusal(refusal))
	if err != nil {
		return &backends.Error{Class: backends.ErrRefused, Err: err}
	}
	return s.engine.Refuse(ctx, keyText, fence, string(encoded), refusal.Parked)
}

// Parked yields the keys of parked records, each with its refusal. It reads them page by page, and
// holds no connection or lock of the database while it yields.
func (s *recordStore[K, B]) Parked(ctx context.Context) iter.Seq2[backends.Parked[K], error] {
	return withRefusals(s.list(ctx, ParkedKeys), func(key K) (*backends.Refusal, error) {
		keyText, err := prepareKey(ctx, "parked", s.keys, key)
		if err != nil {
			return nil, err
		}

		stored, err := s.engine.Read(ctx, keyText)
		if err != nil {
			return nil, engineError(ctx, "parked", key, err)
		}
		if !stored.Parked {
			return nil, nil
		}
		return stored.Refused(), nil
	})
}

// withRefusals takes a listing of parked keys, which sweepers have stopped retrying, and yields each key with the
// reason. refusalOf looks the reason up. It returns nil for a key that was unparked after it was listed, and such a key
// is omitted. An error of the listing or of refusalOf is yielded, and does not itself end the sequence.
func withRefusals[K comparable](
	keys iter.Seq2[K, error], refusalOf func(K) (*backends.Refusal, error),
) iter.Seq2[backends.Parked[K], error] {
	return func(yield func(backends.Parked[K], error) bool) {
		for key, err := range keys {
			var refusal *backends.Refusal
			if err == nil {
				refusal, err = refusalOf(key)
			}
			if refusal == nil && err == nil {
				continue
			}

			parked := backends.Parked[K]{Key: key}
			if refusal != nil {
				parked.Refusal = *refusal
			}
			if !yield(parked, err) {
				return
			}
		}
	}
}

// Unpark makes sweepers retry a parked record with a new budget, as if its view had never rejected
// it. It does not decode the body. If key does not exist or is not parked, it does nothing and
// returns nil.
func (s *recordStore[K, B]) Unpark(ctx context.Context, key K) error {
	return retryConflicts(ctx, func() error {
		keyText, err := prepareKey(ctx, "unpark", s.keys, key)
		if err != nil {
			return err
		}

		stored, err := s.engine.Read(ctx, keyText)
		if err == nil && stored.Parked {
			err = s.writeRefusal(ctx, keyText, stored.Fence, backends.Refusal{})
		}
		return engineError(ctx, "unpark", key, err)
	})
}

// retryConflicts repeats attempt, without backoff, until it returns something other than a conflict or ctx ends.
func retryConflicts(ctx context.Context, attempt func() error) error {
	err := attempt()
	for errors.Is(err, backends.ErrConflict) && ctx.Err() == nil {
		err = attempt()
	}
	return err
}

// Parked yields the keys where view lacks only parked entries, each with the refusal of the first
// such entry. [LogStore.Left] returns all of them. It reads page by page, and holds no connection
// or lock while it yields.
func (s *LogStore[K, S, ID, T]) Parked(ctx context.Context, view string) iter.Seq2[backends.Parked[K], error] {
	keys := listKeys(ctx, s.keys, func(cursor string) ([]string, string, error) {
		return s.engine.ListBehind(ctx, view, true, cursor)
	})

	return withRefusals(keys, func(key K) (*backends.Refusal, error) {
		skipped, err := s.Left(ctx, key, view)
		firstParked := slices.IndexFunc(skipped, func(entry backends.Left) bool { return entry.Parked })
		if firstParked < 0 {
			return nil, err
		}
		return &skipped[firstParked].Refusal, nil
	})
}

// Unpark makes sweepers retry the parked entries of key with a new budget, as if view had just
// skipped them. It decodes neither the state nor the entries. If none is parked, it does nothing
// and returns nil.
func (s *LogStore[K, S, ID, T]) Unpark(ctx context.Context, key K, view string) error {
	return s.redrive(ctx, "unpark", key, view, redrive.Unpark)
}

// Retry asks the sweepers of all processes to retry the entries of key that have failed in view, and
// does not wait for the result. A blocking entry is retried without waiting for its backoff. Skipped
// and parked entries are retried on the key's next visit, with a new budget. If no entry has failed,
// Retry does nothing.
//
// Sweepers find the request within seconds for a blocking entry, unless many keys are failing, and within
// their MaxBackoff for skipped and parked entries. They still honour an error's RetryAfter. Retry and
// [LogStore.Discard] also work on entries that cannot be decoded.
func (s *LogStore[K, S, ID, T]) Retry(ctx context.Context, key K, view string) error {
	return s.redrive(ctx, "retry", key, view, redrive.Retry)
}

// Discard stops the delivery of the entry at pos to view, which from then on counts it as projected.
// The log and other views keep it. The entry must be skipped, parked, or the one at which the view
// is stalled (see [backends.Mark]). Any other is refused with [backends.ErrInvalid].
//
// The store keeps no record of it: an audit reports the entry as missing, and a rebuild delivers it.
func (s *LogStore[K, S, ID, T]) Discard(ctx context.Context, key K, view string, pos int64) error {
	plan := func(checkpoint backends.Mark, skipped []backends.Left, _ int64) (*backends.Move, error) {
		return redrive.Discard(checkpoint, skipped, pos)
	}
	return s.redrive(ctx, "discard", key, view, plan)
}

// redrive implements Unpark, Retry and Discard, an operator's requests about entries that have failed in view. The
// function plan computes an update of the view's checkpoint. redrive stores that update, and starts again after a
// conflict. It decodes neither the state nor any entry, so it also works on a log that this build cannot decode.
func (s *LogStore[K, S, ID, T]) redrive(ctx context.Context, op string, key K, view string, plan redrive.Plan) error {
	return retryConflicts(ctx, func() error {
		keyText, err := prepareKey(ctx, op, s.keys, key)
		if err != nil {
			return err
		}

		err = s.redriveOnce(ctx, keyText, view, plan)
		return engineError(ctx, op, key, err)
	})
}

// redriveOnce reads the checkpoint of view and its skipped entries, and stores the update that plan computes from
// them, if there is one. It fails with a conflict if the checkpoint changes in between.
func (s *LogStore[K, S, ID, T]) redriveOnce(ctx context.Context, keyText, view string, plan redrive.Plan) error {
	log, err := s.engine.ReadLog(ctx, keyText, nil)
	if err != nil {
		return err
	}
	checkpoint, _ := backends.Log[S, ID, T]{Marks: log.Marks}.Mark(view)

	// The entries that the view has skipped are read after the checkpoint, and every change to them also changes the
	// checkpoint. So if MoveMark finds the checkpoint unchanged, the skipped entries are still current too.
	var skipped []backends.Left
	if checkpoint.Left > 0 {
		skipped, err = s.engine.Left(ctx, keyText, view)
		if err != nil {
			return err
		}
	}

	move, err := plan(checkpoint, skipped, log.Len)
	if err != nil {
		return &backends.Error{Class: backends.ErrRefused, Err: err}
	}
	if move == nil {
		return nil
	}

	_, err = s.engine.MoveMark(ctx, keyText, checkpoint, *move)
	return err
}
