package faults

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/projected"
)

// CommitWith meets the faults of [Commit]. It is refused if the wrapped store has no transactions.
func (s logStore[K, S, ID, T]) CommitWith(
	ctx context.Context, key K, read, next backends.Log[S, ID, T], view string, write func(context.Context, any) error,
) (backends.Log[S, ID, T], error) {
	inner, err := s.transactional("commit", key)
	if err != nil {
		return backends.Log[S, ID, T]{}, err
	}
	return call(ctx, s.f, Commit, key, func(ctx context.Context) (backends.Log[S, ID, T], error) {
		return inner.CommitWith(ctx, key, read, next, view, write)
	})
}

// MoveWith meets the faults of [Clear]. It is refused if the wrapped store has no transactions.
func (s logStore[K, S, ID, T]) MoveWith(
	ctx context.Context, key K, read backends.Mark, move backends.Move, write func(context.Context, any) error,
) (backends.Mark, error) {
	inner, err := s.transactional("move", key)
	if err != nil {
		return backends.Mark{}, err
	}
	return call(ctx, s.f, Clear, key, func(ctx context.Context) (backends.Mark, error) {
		return inner.MoveWith(ctx, key, read, move, write)
	})
}

func (s logStore[K, S, ID, T]) transactional(op string, key K) (projected.TxStore[K, S, ID, T], error) {
	if inner, ok := s.LogStore.(projected.TxStore[K, S, ID, T]); ok {
		return inner, nil
	}
	cause := fmt.Errorf("%w: a %T has no transactions", backends.ErrInvalid, s.LogStore)
	return nil, &backends.Error{Op: op, Key: key, Class: backends.ErrRefused, Err: cause}
}
