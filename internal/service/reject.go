package service

import (
	"context"
	"errors"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/service/route"
	"github.com/goferry/goferry/internal/stable/stuck"
)

func (s *Service) RejectMessages(ctx context.Context, key string, offset int64, reason string) (rejected int, err error) {
	if err := checkKey("key", key); err != nil {
		return 0, err
	}
	entry := stuck.Entry{Store: announcing{s.Store, s.router, s.model.starts, s.committed}, Key: key, Offset: offset}
	messages, err := entry.Reject(ctx, reason, s.model.Retry)
	if errors.Is(err, backends.ErrInvalid) {
		return 0, fmt.Errorf("%w: %w", ErrInvalid, err)
	} else if err != nil {
		return 0, fmt.Errorf("goferry: reject messages: %w", err)
	}
	for _, m := range messages {
		if m.Status == stuck.Rejected {
			rejected++
		}
	}
	return rejected, nil
}

// announcing is a store that runs the routes for its commits and reports them, so that a compensation
// need not wait for a scan.
type announcing struct {
	envelope.Store
	router    *route.Router
	starts    starts
	committed func(key string, before int64, stored envelope.Log)
}

func (a announcing) Commit(ctx context.Context, key string, read, next envelope.Log) (envelope.Log, error) {
	floor, err := a.starts.floor(ctx, a.Store, key, read)
	if err != nil {
		return envelope.Log{}, err
	}
	for _, row := range next.Added() {
		row.Entry.Time = max(row.Entry.Time, floor)
		_ = a.router.Stamp(key, row) // A broken rule must not prevent an erasure. Its delivery reports it.
	}
	stored, err := a.Store.Commit(ctx, key, read, next)
	if err == nil {
		a.committed(key, read.Len, stored)
	}
	return stored, err
}
