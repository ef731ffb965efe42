package faults

import (
	"cmp"
	"context"
	"errors"
	"iter"

	"github.com/goferry/goferry/backends"
)

// View returns a store that does what inner does, but with the faults of f. It is for stores with a
// view of one object per record. View panics if f or inner is nil, and names it.
func View[K comparable, B any](f *Faults, inner backends.ViewStore[K, B]) backends.ViewStore[K, B] {
	mustWrap("View", f, inner)
	return viewStore[K, B]{store[K, B]{f, inner}, inner}
}

// Rows returns a store that does what inner does, but with the faults of f. It is for stores with a
// view of one row per entry. Each row of a put has a fault of its own, and those without one go to
// the store in one put. Rows panics if f or inner is nil, and names it.
func Rows[K comparable, B any, ID comparable, Row any](f *Faults, inner backends.RowStore[K, B, ID, Row]) backends.RowStore[K, B, ID, Row] {
	mustWrap("Rows", f, inner)
	return rowStore[K, B, ID, Row]{store[K, B]{f, inner}, inner}
}

// Parker wraps inner with the faults of f: Refuse gets those of [Clear], and Lag gets none. Embed
// it next to the store that [View] or [Rows] returns, if that supports parking. Parker panics if f
// or inner is nil, and names it.
func Parker[K comparable, B any](f *Faults, inner backends.Parker[K, B]) backends.Parker[K, B] {
	mustWrap("Parker", f, inner)
	return parker[K, B]{inner, f}
}

type parker[K comparable, B any] struct {
	backends.Parker[K, B]
	f *Faults
}

func (p parker[K, B]) Refuse(ctx context.Context, key K, record backends.Record[B], next backends.Refusal) error {
	_, err := call(ctx, p.f, Clear, key, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, p.Parker.Refuse(ctx, key, record, next)
	})
	return err
}

func mustWrap(by string, f *Faults, inner any) {
	switch {
	case f == nil:
		panic("faults: " + by + ": f is nil")
	case inner == nil:
		panic("faults: " + by + ": inner is nil")
	}
}

// call makes one call with its latency and its fault.
func call[T any](ctx context.Context, f *Faults, op Op, key any, do func(context.Context) (T, error)) (T, error) {
	var none T
	t := f.begin(op, key)
	if err := t.goThere(ctx); err != nil {
		return none, err
	}
	answer, err := none, t.err()
	switch {
	case t.fault == nil:
		answer, err = do(ctx)
	case errors.Is(t.fault, ErrLost):
		do(ctx)
	case errors.Is(t.fault, ErrLate):
		f.postpone(t, func() { do(context.WithoutCancel(ctx)) })
	}
	if err := t.goBack(ctx); err != nil {
		return none, err
	}
	return answer, err
}

type store[K comparable, B any] struct {
	f     *Faults
	inner backends.Store[K, B]
}

func (s store[K, B]) Read(ctx context.Context, key K) (backends.Record[B], error) {
	return call(ctx, s.f, Read, key, func(ctx context.Context) (backends.Record[B], error) {
		return s.inner.Read(ctx, key)
	})
}

func (s store[K, B]) Commit(ctx context.Context, key K, read, next backends.Record[B]) (backends.Record[B], error) {
	return call(ctx, s.f, Commit, key, func(ctx context.Context) (backends.Record[B], error) {
		return s.inner.Commit(ctx, key, read, next)
	})
}

func (s store[K, B]) PendingKeys(ctx context.Context) iter.Seq2[K, error] {
	return list(ctx, s.f, s.inner.PendingKeys(ctx))
}

// list does not use call, because a listing that is lost yields some keys before its error.
func list[K any](ctx context.Context, f *Faults, keys iter.Seq2[K, error]) iter.Seq2[K, error] {
	return func(yield func(K, error) bool) {
		var none K
		t := f.begin(List, nil)
		if err := t.goThere(ctx); err != nil {
			yield(none, err)
			return
		}
		if t.arrives() {
			left := int(t.draw * 8)
			for key, err := range keys {
				if errors.Is(t.fault, ErrLost) && left == 0 {
					break
				}
				if !yield(key, err) {
					return
				}
				left--
			}
		}
		if err := cmp.Or(t.goBack(ctx), t.err()); err != nil {
			yield(none, err)
		}
	}
}

type viewStore[K comparable, B any] struct {
	store[K, B]
	inner backends.ViewStore[K, B]
}

func (s viewStore[K, B]) Project(ctx context.Context, key K, record backends.Record[B]) error {
	_, err := call(ctx, s.f, Project, key, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, s.inner.Project(ctx, key, record)
	})
	return err
}

type rowStore[K comparable, B any, ID comparable, Row any] struct {
	store[K, B]
	inner backends.RowStore[K, B, ID, Row]
}

func (s rowStore[K, B, ID, Row]) Missing(ctx context.Context, key K, record backends.Record[B]) ([]ID, error) {
	return call(ctx, s.f, Missing, key, func(ctx context.Context) ([]ID, error) {
		return s.inner.Missing(ctx, key, record)
	})
}

func (s rowStore[K, B, ID, Row]) Clear(ctx context.Context, key K, record backends.Record[B]) error {
	_, err := call(ctx, s.f, Clear, key, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, s.inner.Clear(ctx, key, record)
	})
	return err
}

// ProjectRows counts as one call of [Project], and has one fault for all its rows.
func (s rowStore[K, B, ID, Row]) ProjectRows(ctx context.Context, key K, record backends.Record[B]) (map[ID]error, error) {
	return call(ctx, s.f, Project, key, func(ctx context.Context) (map[ID]error, error) {
		return s.inner.ProjectRows(ctx, key, record)
	})
}
