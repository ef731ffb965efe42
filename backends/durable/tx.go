package durable

import (
	"bytes"
	"context"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/callctx"
)

// TxEngine is a [LogEngine] whose transactions also write what a function of its users writes. tx
// is what the database gives them: all of it but the end of the transaction, which is the engine's.
//
// write gets the context of the call, and returns soon after that has ended. It does not panic. If
// it fails, or anything else before the end of the transaction, nothing is written, and the error
// is a refusal. The engine may run it again.
type TxEngine interface {
	LogEngine

	// CommitLogWith is CommitLog. In the same transaction it runs write and moves the mark of view
	// to the end of the log, if the view showed all of the log before.
	CommitLogWith(ctx context.Context, key string, fence backends.Fence, state []byte, added []StoredEntry,
		view string, write func(ctx context.Context, tx any) error) (backends.Fence, []backends.Mark, error)

	// MoveMarkWith is MoveMark. In the same transaction it runs write, if the mark has the fence of
	// read: nobody moves it from then on.
	MoveMarkWith(ctx context.Context, key string, read backends.Mark, move backends.Move, write func(ctx context.Context, tx any) error) (backends.Mark, error)
}

// CommitWith is Commit, and shows the new entries in a view, in the same transaction: it is for
// [github.com/goferry/goferry/projected.InTx].
func (s *LogStore[K, S, ID, T]) CommitWith(
	ctx context.Context, key K, read, next backends.Log[S, ID, T], view string, write func(ctx context.Context, tx any) error,
) (none backends.Log[S, ID, T], err error) {
	engine, err := s.txEngine(ctx, "commit", key)
	if err != nil {
		return none, err
	}
	return s.commit(ctx, key, read, next,
		func(ctx context.Context, key string, fence backends.Fence, state []byte, added []StoredEntry) (backends.Fence, []backends.Mark, error) {
			return engine.CommitLogWith(ctx, key, fence, state, added, view, func(ctx context.Context, tx any) error {
				decode := func() ([]backends.At[ID, T], error) { return s.decodeCopies(added) }
				return write(callctx.WithDecoder(ctx, decode), tx)
			})
		})
}

// decodeCopies decodes entries that are about to be stored. A codec may keep the bytes that it is
// given, so it gets a copy.
func (s *LogStore[K, S, ID, T]) decodeCopies(added []StoredEntry) (rows []backends.At[ID, T], err error) {
	rows = make([]backends.At[ID, T], len(added))
	for i, entry := range added {
		entry.Body = bytes.Clone(entry.Body)
		if rows[i], err = s.decode(entry); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// MoveWith is Move, and writes what the view shows then, in the same transaction: it is for
// [github.com/goferry/goferry/projected.InTx].
func (s *LogStore[K, S, ID, T]) MoveWith(
	ctx context.Context, key K, read backends.Mark, move backends.Move, write func(ctx context.Context, tx any) error,
) (none backends.Mark, err error) {
	engine, err := s.txEngine(ctx, "move", key)
	if err != nil {
		return none, err
	}
	return s.move(ctx, key, read, move, func(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
		return moveOrRepair(ctx, engine, key, read, move, write)
	})
}

// txChooser is a [TxEngine] with several types of transaction.
type txChooser interface {
	// ForTx returns the engine for view functions that take the type of tx, which is a zero value.
	ForTx(tx any) TxEngine
}

func (s *LogStore[K, S, ID, T]) txEngine(ctx context.Context, op string, key K) (TxEngine, error) {
	if chooser, ok := s.engine.(txChooser); ok {
		return chooser.ForTx(callctx.ZeroTx(ctx)), nil
	}
	engine, ok := s.engine.(TxEngine)
	if !ok {
		return nil, refused(op, key, fmt.Errorf("a %T has no transactions for functions of its users", s.engine))
	}
	return engine, nil
}
