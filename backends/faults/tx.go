package faults

import (
	"context"
	"fmt"
	"reflect"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/projected"
)

// CommitWith meets the faults of [Commit]. It is refused if the wrapped store has no transactions.
func (s logStore[K, S, ID, T]) CommitWith(
	ctx context.Context, key K, read, next backends.Log[S, ID, T], views []backends.TxView,
) (backends.Log[S, ID, T], error) {
	inner, err := s.transactional("commit", key)
	if err != nil {
		return backends.Log[S, ID, T]{}, err
	}
	return call(ctx, s.f, Commit, key, func(ctx context.Context) (backends.Log[S, ID, T], error) {
		return inner.CommitWith(ctx, key, read, next, views)
	})
}

// MoveWith meets the faults of [Clear]. It is refused if the wrapped store has no transactions.
func (s logStore[K, S, ID, T]) MoveWith(
	ctx context.Context, key K, read backends.Mark, move backends.Move, view backends.TxView,
) (backends.Mark, error) {
	inner, err := s.transactional("move", key)
	if err != nil {
		return backends.Mark{}, err
	}
	return call(ctx, s.f, Clear, key, func(ctx context.Context) (backends.Mark, error) {
		return inner.MoveWith(ctx, key, read, move, view)
	})
}

func (s logStore[K, S, ID, T]) transactional(op string, key K) (projected.TxStore[K, S, ID, T], error) {
	if inner, ok := s.LogStore.(projected.TxStore[K, S, ID, T]); ok {
		return inner, nil
	}
	cause := fmt.Errorf("%w: a %T has no transactions", backends.ErrInvalid, s.LogStore)
	return nil, &backends.Error{Op: op, Key: key, Class: backends.ErrRefused, Err: cause}
}

// mustMatchTxStore panics if inner has a method of [projected.TxStore] without being one. The wrapper is always a TxStore,
// so it would hide that mistake from the compiler.
func mustMatchTxStore[K comparable, S any, ID comparable, T any](inner backends.LogStore[K, S, ID, T]) {
	methods := reflect.ValueOf(inner)
	hasTxMethod := methods.MethodByName("CommitWith").IsValid() || methods.MethodByName("MoveWith").IsValid()

	if _, ok := inner.(projected.TxStore[K, S, ID, T]); !ok && hasTxMethod {
		panic(fmt.Sprintf("faults: Logs: %T has CommitWith or MoveWith, but is not a projected.TxStore: give it both, with the signatures of that interface", inner))
	}
}
