// Package admin carries out an operator's changes to the data of a service: drop, delete, trim, discard and reject.
//
// Both goferry.Service and ferryctl call it, so every check that needs only the store belongs here or below. A caller
// adds only what it alone knows: the service has its definition, and ferryctl has the operator's confirmation. No user
// type is decoded.
package admin

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/stuck"
	"github.com/goferry/goferry/schedule"
)

// ErrLosesCommands is the error of [Service.Discard] for a view that delivers commands.
var ErrLosesCommands = fmt.Errorf("%w: discarding would lose commands and their compensations", backends.ErrInvalid)

// Service is the stored data of a service. Drop and Discard also work on logs that do not belong to one.
type Service struct {
	// Name is the name of the namespace that Engine stores.
	Name   string
	Engine durable.LogEngine
	// Store reads and commits the logs of Engine.
	Store envelope.Store
	// Facts is the namespace that [erase.StartsOf] names, or nil if the database cannot have it.
	Facts durable.LogEngine
	// Retry is the schedule for conflicts and transient errors.
	Retry schedule.Schedule
}

// Of returns the service that is stored in engine, for a caller that does not run it.
func Of(name string, engine, facts durable.LogEngine, retry schedule.Schedule) Service {
	s := Service{Name: name, Engine: engine, Facts: facts, Retry: retry}
	s.Store = s.logs()
	return s
}

// Key returns the handle with which package erase reads or purges a key.
func (s Service) Key(key string) erase.Key {
	return erase.Key{Name: key, Engine: s.Engine, Store: s.Store, Retry: s.Retry}
}

// RemovesKeys reports whether the retention of any build may have removed a key. Views keep the rows of such a key.
func (s Service) RemovesKeys(ctx context.Context) (bool, error) {
	if s.Facts == nil {
		return false, nil
	}

	return schedule.RetryFailures[*backends.Error](ctx, s.Retry, func(ctx context.Context) (bool, error) {
		return erase.RemovesKeys(ctx, s.Facts)
	})
}

// Delete deletes key, and returns the ID of its tombstone. The ID is empty if the key has never been used.
func (s Service) Delete(ctx context.Context, key string) (id string, err error) {
	if err := envelope.CheckName("key", key); err != nil {
		return "", fmt.Errorf("%w: %w", backends.ErrInvalid, err)
	}

	k := s.Key(key)
	id, err = k.Delete(ctx)
	if err != nil || id != "" {
		return id, err
	}

	// The key has no log. If retention may have removed it, the views need a tombstone all the same.
	k.Removed, err = s.RemovesKeys(ctx)
	if err != nil || !k.Removed {
		return "", err
	}
	return k.Delete(ctx)
}

// Trim removes the entries of key below before: see [erase.Key.Trim].
func (s Service) Trim(ctx context.Context, key string, before int64, secure func(erase.Log) error) (first int64, err error) {
	return s.Key(key).Trim(hint.WithErasing(ctx), before, secure)
}

// Discard gives up on the entry of key at offset, which must have failed in view. For messages, routes and timers it
// fails with [ErrLosesCommands], unless acceptLoss is set.
func (s Service) Discard(ctx context.Context, key, view string, offset int64, acceptLoss bool) error {
	deliversCommands := view == stuck.View || stuck.Routed(view)
	if deliversCommands && !acceptLoss {
		return ErrLosesCommands
	}
	return s.logs().Discard(ctx, key, view, offset)
}

// Reject rejects the undelivered messages of the entry of key at offset: see [stuck.Entry.Reject].
func (s Service) Reject(ctx context.Context, key string, offset int64, reason string) ([]stuck.Message, error) {
	return stuck.Entry{Store: s.Store, Key: key, Offset: offset}.Reject(ctx, reason, s.Retry)
}

func (s Service) logs() *durable.LogStore[string, envelope.Head, string, *envelope.Entry] {
	return durable.NewLogWith(s.Engine, envelope.Codecs())
}

// retry calls do, and repeats it after conflicts and transient errors of the store.
func (s Service) retry(ctx context.Context, do func(context.Context) error) error {
	_, err := schedule.RetryFailures[*backends.Error](ctx, s.Retry, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, do(ctx)
	})
	return err
}
