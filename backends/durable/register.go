package durable

import (
	"context"

	"github.com/goferry/goferry/backends"
)

// KeyRegistrar is a [LogEngine] that can create the checkpoint (mark) of a view for a single log. On
// other engines, a call that finds no checkpoint waits until Register has visited every log.
type KeyRegistrar interface {
	LogEngine

	// RegisterKey makes view known, as a Register does that is interrupted before its first log. Then
	// it gives the log of key a mark that is behind and begins where the log begins. If that log has
	// the mark already, or does not exist, it is left alone. The cost does not depend on other logs.
	RegisterKey(ctx context.Context, key, view string) error

	// Registering reports whether view is known and no Register of it has finished. It writes nothing.
	// Every listing of pending keys calls it, so it must be cheap.
	Registering(ctx context.Context, view string) (bool, error)
}

// RegisterKey registers view for key and for future logs. The next [LogStore.Register] or
// [LogStore.Behind] covers the other logs; until then they count as pending and cannot be trimmed.
// Projections call it when a log has no checkpoint. Unless the engine is a [KeyRegistrar], it is
// the same as Register.
func (s *LogStore[K, S, ID, T]) RegisterKey(ctx context.Context, key K, view string) error {
	engine, ok := s.engine.(KeyRegistrar)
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
	engine, ok := s.engine.(KeyRegistrar)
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
