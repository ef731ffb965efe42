package durable

import (
	"context"

	"github.com/goferry/goferry/backends"
)

// Register makes the database keep a checkpoint of view for every key from now on, whichever
// process commits to it. Existing keys are marked as behind, from their first retained entry.
// Registering again does nothing.
func (s *LogStore[K, S, ID, T]) Register(ctx context.Context, view string) error {
	if err := backends.Ended(ctx, "register", nil); err != nil {
		return err
	}

	err := s.engine.Register(ctx, view)
	return engineError(ctx, "register", nil, err)
}

// RegisterKey registers view for key and for future logs. The next [LogStore.Register] or
// [LogStore.Behind] covers the other logs; until then they count as pending and cannot be trimmed.
// Projections call it when a log has no checkpoint. Unless the engine is a [KeyRegistrar], it is
// the same as Register.
func (s *LogStore[K, S, ID, T]) RegisterKey(ctx context.Context, key K, view string) error {
	registrar, ok := As[KeyRegistrar](s.engine)
	if !ok {
		return s.Register(ctx, view)
	}
	keyText, err := prepareKey(ctx, "register", s.keys, key)
	if err != nil {
		return err
	}

	err = registrar.RegisterKey(ctx, keyText, view)
	return engineError(ctx, "register", key, err)
}

// finishRegistration completes a registration of view that RegisterKey or an interrupted Register has begun. Until
// then some logs have no checkpoint of view, and a listing would miss them. It does nothing unless the engine is a
// [KeyRegistrar].
func (s *LogStore[K, S, ID, T]) finishRegistration(ctx context.Context, view string) error {
	registrar, ok := As[KeyRegistrar](s.engine)
	if !ok {
		return nil
	}
	if err := backends.Ended(ctx, "list", nil); err != nil {
		return err
	}

	unfinished, err := registrar.Registering(ctx, view)
	if err != nil {
		return engineError(ctx, "list", nil, err)
	}
	if !unfinished {
		return nil
	}
	return s.Register(ctx, view)
}

// Drop unregisters view: no new checkpoints are created, and the existing ones and its skipped
// entries are deleted page by page. After an error, call it again to continue. If the name is
// registered again it is a new view, even while the old checkpoints are still being deleted.
//
// Every projection registers its view, so drop one only after the last process that projects it has
// stopped.
func (s *LogStore[K, S, ID, T]) Drop(ctx context.Context, view string) error {
	if err := backends.Ended(ctx, "drop", nil); err != nil {
		return err
	}

	err := s.engine.Drop(ctx, view)
	return engineError(ctx, "drop", nil, err)
}
