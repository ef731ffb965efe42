package service

import (
	"context"
	"errors"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/unshare"
	"github.com/goferry/goferry/internal/service/admin"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/route"
	"github.com/goferry/goferry/internal/service/stuck"
)

// RejectMessages rejects the undelivered messages of the entry of key at offset, on behalf of their destinations.
// The sender then gets their compensations. It returns how many of the entry's messages are stored as
// rejected, by this call or before.
//
// The rejection is an entry in the destination's log, with the ID of the message. So if the destination recovers
// during the call, the message is still either applied or compensated, and never both.
func (s *Service) RejectMessages(ctx context.Context, key string, offset int64, reason string) (rejected int, err error) {
	if err := checkKey("key", key); err != nil {
		return 0, err
	}
	key = unshare.Copy(key) // A shared transaction can outlive this call.

	messages, err := s.admin().Reject(ctx, key, offset, reason)
	if errors.Is(err, backends.ErrInvalid) {
		return 0, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if err != nil {
		return 0, fmt.Errorf("goferry: reject messages: %w", err)
	}

	for _, m := range messages {
		if m.Status == stuck.Rejected {
			rejected++
		}
	}
	return rejected, nil
}

// admin returns the operations that the service shares with ferryctl.
func (s *Service) admin() admin.Service {
	stored, _ := tryStorage(s.db, erase.StartsOf(s.model.Name)) // Package admin allows for a missing namespace.
	return admin.Service{Name: s.model.Name, Engine: s.Engine, Store: s.operatorStore(), Facts: stored.Engine, Retry: s.model.Retry}
}

// operatorStore is the store for the entries that bypass the lanes, such as the tombstone that Delete leaves and the
// rejections of RejectMessages. Its Commit adds the steps that a batch in a lane would take for those entries.
type operatorStore struct {
	envelope.Store
	router   *route.Router
	starts   starts
	announce func(key string, lenBefore int64, stored envelope.Log)
}

// operatorStore returns the store of s for commits that bypass the lanes.
func (s *Service) operatorStore() operatorStore {
	return operatorStore{Store: s.Store, router: s.router, starts: s.model.starts, announce: s.announceCommit}
}

// Commit raises the time of each new entry to the earliest that the key allows (see [starts]), runs the rules of the
// routes, and commits. It then wakes the background work, so that a compensation need not wait for a sweeper's scan.
func (o operatorStore) Commit(ctx context.Context, key string, read, next envelope.Log) (envelope.Log, error) {
	floor, err := o.starts.floor(ctx, o.Store, key, read)
	if err != nil {
		return envelope.Log{}, err
	}

	for _, row := range next.Added() {
		row.Entry.Time = max(row.Entry.Time, floor)

		// A broken rule must not prevent an erasure. The route's delivery runs the rule again, and reports the error.
		_ = o.router.Stamp(key, row)
	}

	stored, err := o.Store.Commit(ctx, key, read, next)
	if err == nil {
		o.announce(key, read.Len, stored)
	}
	return stored, err
}
