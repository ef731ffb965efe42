package durable

import (
	"context"

	"github.com/goferry/goferry/backends"
)

// RegisterKey registers view for key and for future logs. The next [LogStore.Register] or
// [LogStore.Behind] covers the other logs; until then they count as pending and cannot be trimmed.
// Projections call it when a log has no checkpoint. Unless the engine is a [KeyRegistrar], it is
// the same as Register.
func (s *LogStore[K, S, ID, T]) RegisterKey(ctx context.Context, key K, view string) error {
	engine, ok := As[KeyRegistrar](s.engine)
	if !ok {
		return s.Register(ctx, view)
	}
	text, err := begin(ctx, "register", s.keys, key)
	if err != nil {
		return err
	}
	return named(ctx, "register", key, engine.RegisterKey(ctx, text, view))
}

// finishRegistration completes the registration of view if one has begun.
func (s *LogStore[K, S, ID, T]) finishRegistration(ctx context.Context, view string) error {
	engine, ok := As[KeyRegistrar](s.engine)
	if !ok {
		return nil
	}
	if err := backends.Ended(ctx, "list", nil); err != nil {
		return err
	}
	if unfinished, err := engine.Registering(ctx, view); err != nil || !unfinished {
		return named(ctx, "list", nil, err)
	}
	return s.Register(ctx, view)
}
