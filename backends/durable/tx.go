package durable

import (
	"bytes"
	"context"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/pipeline/callctx"
)

// CommitWith commits next as [LogStore.Commit] does. If view was up to date, the same transaction projects
// the new entries into it by calling write. It is for [github.com/goferry/goferry/projected.InTx].
func (s *LogStore[K, S, ID, T]) CommitWith(
	ctx context.Context, key K, read, next backends.Log[S, ID, T], view string, write func(ctx context.Context, tx any) error,
) (none backends.Log[S, ID, T], err error) {
	engine, err := s.txEngine(ctx, "commit", key)
	if err != nil {
		return none, err
	}

	commitLog := func(
		ctx context.Context, keyText string, fence backends.Fence, state []byte, added []StoredEntry,
	) (backends.Fence, []backends.Mark, error) {
		return engine.CommitLogWith(ctx, keyText, fence, state, added, view, func(ctx context.Context, tx any) error {
			// Package projected gives the view's function a deep copy of the new entries. For entries that cannot be
			// copied deeply, it calls decode, which makes the copy from the encoded bytes.
			decode := func() ([]backends.At[ID, T], error) { return s.decodeCopies(added) }
			return write(callctx.WithDecoder(ctx, decode), tx)
		})
	}
	return s.commit(ctx, key, read, next, commitLog)
}

// decodeCopies decodes entries that are about to be stored. The codec gets a copy of each body, because it may keep the
// bytes that it is given.
func (s *LogStore[K, S, ID, T]) decodeCopies(added []StoredEntry) (entries []backends.At[ID, T], err error) {
	entries = make([]backends.At[ID, T], len(added))
	for i, stored := range added {
		stored.Body = bytes.Clone(stored.Body)
		entries[i], err = s.decodeEntry(stored)
		if err != nil {
			return nil, err
		}
	}
	return entries, nil
}

// MoveWith updates a checkpoint as [LogStore.Move] does, and runs write in the same transaction. It is for
// [github.com/goferry/goferry/projected.InTx].
func (s *LogStore[K, S, ID, T]) MoveWith(
	ctx context.Context, key K, read backends.Mark, move backends.Move, write func(ctx context.Context, tx any) error,
) (none backends.Mark, err error) {
	engine, err := s.txEngine(ctx, "move", key)
	if err != nil {
		return none, err
	}

	moveMark := func(ctx context.Context, keyText string, read backends.Mark, move backends.Move) (backends.Mark, error) {
		return moveOrRepair(ctx, engine, keyText, read, move, write)
	}
	return s.move(ctx, key, read, move, moveMark)
}

// txEngine returns the outermost engine, in the chain of wrappers, that can run transactional views. If that engine is
// a [TxChooser], txEngine returns the engine that it chooses for the transaction type that ctx asks for.
//
// The loop checks each layer for both interfaces. Two searches with [As] would not do: the search for a TxChooser could
// find an inner engine, and so bypass a wrapper that is a [TxEngine] itself.
func (s *LogStore[K, S, ID, T]) txEngine(ctx context.Context, op string, key K) (TxEngine, error) {
	for layer := any(s.engine); layer != nil; layer = unwrap(layer) {
		switch engine := layer.(type) {
		case TxChooser:
			return engine.ForTx(callctx.ZeroTx(ctx)), nil
		case TxEngine:
			return engine, nil
		}
	}

	cause := fmt.Errorf("a %T has no transactions for views: it is not a durable.TxEngine", s.engine)
	return nil, invalidError(op, key, cause)
}
