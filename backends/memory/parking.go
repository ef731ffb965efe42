package memory

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/redrive"
)

var (
	_ backends.Parker[string, int] = (*Store[string, int, int])(nil)
	_ backends.Parker[string, int] = (*RowStore[string, int, string, int])(nil)
)

// Refuse stores next as the refusal of record if the store still holds record. It fails with
// [backends.ErrConflict] otherwise, and if record is not pending. The zero Refusal takes away the
// one that is there. The record gets a new fence, and stays pending.
func (t *table[K, B]) Refuse(ctx context.Context, key K, record backends.Record[B], next backends.Refusal) error {
	pending := false
	err := t.rewrite(ctx, "refuse", key, record, func(held backends.Record[B]) {
		if pending = held.Behind; pending {
			t.refuse(key, held, next)
		}
	})
	if err == nil && !pending {
		err = conflict("refuse", key)
	}
	return err
}

func (t *table[K, B]) refuse(key K, held backends.Record[B], next backends.Refusal) {
	held.Refused = nil
	if next != (backends.Refusal{}) {
		next.Since = next.Since.Truncate(time.Millisecond)
		held.Refused = &next
	}
	t.put(key, held)
}

// Parked yields the keys whose record is parked when the loop over them begins, each with its
// refusal, in no particular order.
func (t *table[K, B]) Parked(ctx context.Context) iter.Seq2[backends.Parked[K], error] {
	return list(ctx, func() (all []backends.Parked[K]) {
		t.mu.Lock()
		defer t.mu.Unlock()
		for key := range t.parked {
			all = append(all, backends.Parked[K]{Key: key, Refusal: t.records[key].Refusal()})
		}
		return all
	})
}

// Unpark has sweepers visit a parked record again, with a new budget, as if its view had never
// refused it. It returns nil if key is not parked, and has done nothing then.
func (t *table[K, B]) Unpark(ctx context.Context, key K) error {
	if err := backends.Ended(ctx, "unpark", key); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.parked[key] {
		t.refuse(key, t.records[key], backends.Refusal{})
	}
	return nil
}

// waits reports whether the view has left out entries that are not parked.
func (l *log[S, ID, T]) waits(view string) bool {
	for _, left := range l.left[view] {
		if !left.Parked {
			return true
		}
	}
	return false
}

func (l *log[S, ID, T]) hasParked(view string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(l.left[view])), func(left backends.Left) bool { return left.Parked })
}

// parked reports whether a view lacks only entries that are parked.
func (l *log[S, ID, T]) parked(m backends.Mark) bool {
	return m.Left > 0 && m.Shown == l.length() && !l.waits(m.View)
}

// Parked yields the keys whose only unprojected entries in view are parked when iteration starts,
// in no particular order. Each comes with the Refusal of its first parked entry.
func (s *LogStore[K, S, ID, T]) Parked(ctx context.Context, view string) iter.Seq2[backends.Parked[K], error] {
	return list(ctx, func() (all []backends.Parked[K]) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for key, held := range s.logs {
			if mark := held.mark(view); mark != nil && held.parked(*mark) {
				first := slices.Min(slices.Collect(maps.Keys(held.left[view])))
				all = append(all, backends.Parked[K]{Key: key, Refusal: held.left[view][first].Refusal})
			}
		}
		return all
	})
}

// Unpark makes sweepers retry the parked entries of key with a new budget, as if view had just
// skipped them. If none is parked, it does nothing and returns nil.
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

// redrive applies plan to the checkpoint of view, which is empty if the key or the view is unknown.
func (s *LogStore[K, S, ID, T]) redrive(ctx context.Context, op string, key K, view string, plan redrive.Plan) error {
	if err := backends.Ended(ctx, op, key); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	held := cmp.Or(s.logs[key], &log[S, ID, T]{})
	mark := cmp.Or(held.mark(view), &backends.Mark{})
	move, err := plan(*mark, slices.Collect(maps.Values(held.left[view])), held.length())
	if move != nil {
		s.move(held, mark, *move)
	}
	return refusedFor(op, key, err)
}
