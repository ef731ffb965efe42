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

// refusal is a [backends.Refusal] as an engine keeps it: as JSON, so that people can read it. Whether
// it is parked is the engine's to know, because a commit changes that.
type refusal struct {
	Since  time.Time `json:"since"`
	Tries  int       `json:"tries"`
	Cause  string    `json:"cause"`
	Parked bool      `json:"-"`
}

// Refused returns the recorded permanent failure of the record's view, or nil if there is none.
func (r StoredRecord) Refused() *backends.Refusal {
	if r.Refusal == "" {
		return nil
	}
	var held refusal
	_ = json.Unmarshal([]byte(r.Refusal), &held) // What another program has written here must not hide the record.
	held.Parked = r.Parked
	return (*backends.Refusal)(&held)
}

// Refuse stores next as the refusal of record if the store still holds record. It fails with
// [backends.ErrConflict] otherwise, or if record is not pending. The zero Refusal removes the
// stored one. The record gets a new fence and stays pending.
func (t *table[K, B]) Refuse(ctx context.Context, key K, record backends.Record[B], next backends.Refusal) error {
	return t.fenced(ctx, "refuse", key, record.Fence, func(text string) error {
		return t.refuse(ctx, text, record.Fence, next)
	})
}

func (t *table[K, B]) refuse(ctx context.Context, key string, fence backends.Fence, next backends.Refusal) error {
	if next == (backends.Refusal{}) {
		return t.engine.Refuse(ctx, key, fence, "", false)
	}
	next.Since = next.Since.UTC().Truncate(time.Millisecond)
	stored, err := json.Marshal(refusal(next))
	if err != nil {
		return &backends.Error{Class: backends.ErrRefused, Err: err}
	}
	return t.engine.Refuse(ctx, key, fence, string(stored), next.Parked)
}

// Parked yields the keys of parked records, each with its refusal. It reads them page by page, and
// holds no connection or lock of the database while it yields.
func (t *table[K, B]) Parked(ctx context.Context) iter.Seq2[backends.Parked[K], error] {
	return parked(t.list(ctx, ParkedKeys), func(key K) (*backends.Refusal, error) {
		text, err := t.begin(ctx, "parked", key)
		if err != nil {
			return nil, err
		}
		stored, err := t.engine.Read(ctx, text)
		if err != nil || !stored.Parked {
			return nil, named(ctx, "parked", key, err)
		}
		return stored.Refused(), nil
	})
}

// parked yields keys with why each is parked. of returns nil for one that is not any more.
func parked[K comparable](keys iter.Seq2[K, error], of func(K) (*backends.Refusal, error)) iter.Seq2[backends.Parked[K], error] {
	return func(yield func(backends.Parked[K], error) bool) {
		for key, err := range keys {
			var why *backends.Refusal
			if err == nil {
				why, err = of(key)
			}
			found := backends.Parked[K]{Key: key}
			if why != nil {
				found.Refusal = *why
			}
			if (why != nil || err != nil) && !yield(found, err) {
				return
			}
		}
	}
}

// Unpark makes sweepers retry a parked record with a new budget, as if its view had never rejected
// it. It does not decode the body. If key does not exist or is not parked, it does nothing and
// returns nil.
func (t *table[K, B]) Unpark(ctx context.Context, key K) error {
	return retryConflicts(ctx, func() error {
		text, err := t.begin(ctx, "unpark", key)
		if err != nil {
			return err
		}
		stored, err := t.engine.Read(ctx, text)
		if err == nil && stored.Parked {
			err = t.refuse(ctx, text, stored.Fence, backends.Refusal{})
		}
		return named(ctx, "unpark", key, err)
	})
}

// retryConflicts calls try until no other write comes between.
func retryConflicts(ctx context.Context, try func() error) error {
	err := try()
	for errors.Is(err, backends.ErrConflict) && ctx.Err() == nil {
		err = try()
	}
	return err
}

// Parked yields the keys where view lacks only parked entries, each with the refusal of the first
// such entry. [LogStore.Left] returns all of them. It reads page by page, and holds no connection
// or lock while it yields.
func (s *LogStore[K, S, ID, T]) Parked(ctx context.Context, view string) iter.Seq2[backends.Parked[K], error] {
	keys := list(ctx, s.keys, func(from string) ([]string, string, error) { return s.engine.ListBehind(ctx, view, true, from) })
	return parked(keys, func(key K) (*backends.Refusal, error) {
		left, err := s.Left(ctx, key, view)
		if i := slices.IndexFunc(left, func(l backends.Left) bool { return l.Parked }); i >= 0 {
			return &left[i].Refusal, nil
		}
		return nil, err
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
func (s *LogStore[K, S, ID, T]) Retry(ctx context.Context, key K, view string) error {
	return s.redrive(ctx, "retry", key, view, redrive.Retry)
}

// Discard stops the delivery of the entry at pos to view, which from then on counts it as projected.
// The log and other views keep it. The entry must be skipped, parked, or the one at which the view
// is stalled (see [backends.Mark]). Any other is refused with [backends.ErrInvalid].
//
// The store keeps no record of it: an audit reports the entry as missing, and a rebuild delivers it.
func (s *LogStore[K, S, ID, T]) Discard(ctx context.Context, key K, view string, pos int64) error {
	return s.redrive(ctx, "discard", key, view, func(mark backends.Mark, left []backends.Left, _ int64) (*backends.Move, error) {
		return redrive.Discard(mark, left, pos)
	})
}

// redrive applies plan to the checkpoint of view, without decoding the state or any entry.
func (s *LogStore[K, S, ID, T]) redrive(ctx context.Context, op string, key K, view string, plan redrive.Plan) error {
	return retryConflicts(ctx, func() error {
		text, err := begin(ctx, op, s.keys, key)
		if err != nil {
			return err
		}
		return named(ctx, op, key, s.redriveOnce(ctx, text, view, plan))
	})
}

func (s *LogStore[K, S, ID, T]) redriveOnce(ctx context.Context, key, view string, plan redrive.Plan) error {
	log, err := s.engine.ReadLog(ctx, key, nil)
	if err != nil {
		return err
	}
	mark, _ := backends.Log[S, ID, T]{Marks: log.Marks}.Mark(view)
	var left []backends.Left
	if mark.Left > 0 { // Read after the mark: if that is the same when it is moved, so are these.
		if left, err = s.engine.Left(ctx, key, view); err != nil {
			return err
		}
	}
	move, err := plan(mark, left, log.Len)
	if err != nil {
		return &backends.Error{Class: backends.ErrRefused, Err: err}
	}
	if move != nil {
		_, err = s.engine.MoveMark(ctx, key, mark, *move)
	}
	return err
}
