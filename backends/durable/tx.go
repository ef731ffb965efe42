package durable

import (
	"bytes"
	"context"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/pipeline/callctx"
)

// CommitWith is Commit that also projects the new entries into view, in the same transaction. It is
// for [github.com/goferry/goferry/projected.InTx].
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

// MoveWith is Move that also runs write, in the same transaction. It is for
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

// txEngine returns the outermost engine that has transactions, for the type that ctx asks for.
func (s *LogStore[K, S, ID, T]) txEngine(ctx context.Context, op string, key K) (TxEngine, error) {
	for layer := any(s.engine); layer != nil; layer = unwrap(layer) {
		switch engine := layer.(type) {
		case TxChooser:
			return engine.ForTx(callctx.ZeroTx(ctx)), nil
		case TxEngine:
			return engine, nil
		}
	}
	return nil, refused(op, key, fmt.Errorf("a %T has no transactions for views: it is not a durable.TxEngine", s.engine))
}
