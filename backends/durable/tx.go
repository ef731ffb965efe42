package durable

import (
	"bytes"
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/goferry/goferry/backends"
)

// CommitWith commits next as [LogStore.Commit] does. The same transaction projects the new entries into
// those of views that were up to date. It is for [github.com/goferry/goferry/projected.InTx].
func (s *LogStore[K, S, ID, T]) CommitWith(
	ctx context.Context, key K, read, next backends.Log[S, ID, T], views []backends.TxView,
) (none backends.Log[S, ID, T], err error) {
	if len(views) == 0 {
		return s.Commit(ctx, key, read, next)
	}

	engine, err := s.txEngine("commit", key)
	if err != nil {
		return none, err
	}

	commitLog := func(
		ctx context.Context, keyText string, fence backends.Fence, state []byte, added []StoredEntry,
	) (backends.Fence, []backends.Mark, error) {
		decode := func() (any, error) { return s.decodeCopies(added) }
		return engine.CommitLogWith(ctx, keyText, fence, state, added, withDecode(views, decode))
	}
	return s.commit(ctx, key, read, next, commitLog)
}

// withDecode returns a copy of views whose functions get decode as their [backends.TxArgs].Decode.
func withDecode(views []backends.TxView, decode func() (any, error)) []backends.TxView {
	decoding := slices.Clone(views)
	for i, view := range views {
		decoding[i].Write = func(ctx context.Context, args backends.TxArgs) error {
			args.Decode = decode
			return view.Write(ctx, args)
		}
	}
	return decoding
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

// MoveWith updates a checkpoint as [LogStore.Move] does, and runs view in the same transaction. It is for
// [github.com/goferry/goferry/projected.InTx].
func (s *LogStore[K, S, ID, T]) MoveWith(
	ctx context.Context, key K, read backends.Mark, move backends.Move, view backends.TxView,
) (none backends.Mark, err error) {
	engine, err := s.txEngine("move", key)
	if err != nil {
		return none, err
	}

	view.Name = read.View
	moveMark := func(ctx context.Context, keyText string, read backends.Mark, move backends.Move) (backends.Mark, error) {
		return moveOrRepair(ctx, engine, keyText, read, move, view)
	}
	return s.move(ctx, key, read, move, moveMark)
}

// txEngine returns the outermost engine, in the chain of wrappers, that can run transactional views.
func (s *LogStore[K, S, ID, T]) txEngine(op string, key K) (TxEngine, error) {
	if engine, ok := As[TxEngine](s.engine); ok {
		return engine, nil
	}

	cause := fmt.Errorf("a %T has no transactions for views: it is not a durable.TxEngine", s.engine)
	return nil, invalidError(op, key, cause)
}

// checkTxMethods returns an error if engine, or one that it wraps, has a method for transactional views that would never
// be called. The compiler cannot see that, because those interfaces are optional. [As] would pass over such a layer, and
// the views would stall, or run in the engine inside it.
func checkTxMethods(engine any) error {
	for layer := engine; layer != nil; layer = unwrap(layer) {
		// The names must be constants in these calls. Otherwise the linker keeps every exported method of the program.
		methods := reflect.ValueOf(layer)
		hasTxMethod := methods.MethodByName("CommitLogWith").IsValid() || methods.MethodByName("MoveMarkWith").IsValid()

		if _, ok := layer.(TxEngine); !ok && hasTxMethod {
			return fmt.Errorf("%T has CommitLogWith or MoveMarkWith, but is not a durable.TxEngine: give it both, with the signatures of that interface", layer)
		}
		if _, ok := layer.(ViewRepairer); !ok && methods.MethodByName("RepairView").IsValid() {
			return fmt.Errorf("%T has RepairView, but is not a durable.ViewRepairer: give it the signature of that interface, or another name", layer)
		}
		if _, ok := layer.(interface{ ForTx(any) TxEngine }); ok {
			return fmt.Errorf("%T has ForTx, which is never called: remove it, and choose by TxView.TxType in the methods of durable.TxEngine", layer)
		}
	}
	return nil
}
