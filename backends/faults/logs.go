package faults

import (
	"context"
	"iter"

	"github.com/goferry/goferry/backends"
)

// Logs wraps a store of logs. Reading entries or skipped entries gets the faults of [Read], listing
// pending keys those of [List], and advancing a checkpoint those of [Clear]. Registering a view
// gets none. Logs panics if f or inner is nil, and names it. It also panics if inner has a method of
// projected.TxStore without implementing that interface.
func Logs[K comparable, S any, ID comparable, T any](f *Faults, inner backends.LogStore[K, S, ID, T]) backends.LogStore[K, S, ID, T] {
	mustWrap("Logs", f, inner)
	mustMatchTxStore(inner)
	return logStore[K, S, ID, T]{inner, f}
}

type logStore[K comparable, S any, ID comparable, T any] struct {
	backends.LogStore[K, S, ID, T]
	f *Faults
}

func (s logStore[K, S, ID, T]) Read(ctx context.Context, key K) (backends.Log[S, ID, T], error) {
	return s.ReadFor(ctx, key, nil)
}

func (s logStore[K, S, ID, T]) ReadFor(ctx context.Context, key K, ids []ID) (backends.Log[S, ID, T], error) {
	return call(ctx, s.f, Read, key, func(ctx context.Context) (backends.Log[S, ID, T], error) {
		return s.LogStore.ReadFor(ctx, key, ids)
	})
}

func (s logStore[K, S, ID, T]) Commit(ctx context.Context, key K, read, next backends.Log[S, ID, T]) (backends.Log[S, ID, T], error) {
	return call(ctx, s.f, Commit, key, func(ctx context.Context) (backends.Log[S, ID, T], error) {
		return s.LogStore.Commit(ctx, key, read, next)
	})
}

// Entries meets its fault before the first entry.
func (s logStore[K, S, ID, T]) Entries(ctx context.Context, key K, from, to int64) iter.Seq2[backends.At[ID, T], error] {
	return func(yield func(backends.At[ID, T], error) bool) {
		_, err := call(ctx, s.f, Read, key, func(context.Context) (struct{}, error) { return struct{}{}, nil })
		if err != nil {
			yield(backends.At[ID, T]{}, err)
			return
		}
		s.LogStore.Entries(ctx, key, from, to)(yield)
	}
}

func (s logStore[K, S, ID, T]) Move(ctx context.Context, key K, read backends.Mark, move backends.Move) (backends.Mark, error) {
	return call(ctx, s.f, Clear, key, func(ctx context.Context) (backends.Mark, error) {
		return s.LogStore.Move(ctx, key, read, move)
	})
}

func (s logStore[K, S, ID, T]) Left(ctx context.Context, key K, view string) ([]backends.Left, error) {
	return call(ctx, s.f, Read, key, func(ctx context.Context) ([]backends.Left, error) { return s.LogStore.Left(ctx, key, view) })
}

func (s logStore[K, S, ID, T]) Behind(ctx context.Context, view string) iter.Seq2[K, error] {
	return list(ctx, s.f, s.LogStore.Behind(ctx, view))
}

// RegisterKey registers view for all keys if the wrapped store cannot do so for one.
func (s logStore[K, S, ID, T]) RegisterKey(ctx context.Context, key K, view string) error {
	if inner, ok := s.LogStore.(interface {
		RegisterKey(ctx context.Context, key K, view string) error
	}); ok {
		return inner.RegisterKey(ctx, key, view)
	}
	return s.Register(ctx, view)
}
