package service

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/service/facts"
	"github.com/goferry/goferry/internal/stable/erase"
)

// Deleted is the text of goferry.ErrDeleted.
const Deleted = "goferry: the key was deleted"

func (s *Service) Delete(ctx context.Context, key string) error {
	if err := cmp.Or(checkKey("key", key), s.admit(ctx)); err != nil {
		return err
	}
	id, err := s.tombstone(ctx, key)
	if err != nil {
		return fmt.Errorf("goferry: %w", err)
	} else if id == "" {
		return nil
	}
	s.rebuilds.forget(key)
	s.heads.Forget(key)
	// As a duplicate, this waits for the awaited views. after keeps it from writing a purged key.
	out, err := s.lanes.Submit(ctx, request{Message: envelope.Message{To: key}, id: id, after: id})
	if err = cmp.Or(err, out.Err); err != nil {
		return fmt.Errorf("goferry: %s is deleted, but a view may still have its rows: %w", failure.Quote(key), err)
	}
	s.scrub(ctx)
	return nil
}

// tombstone deletes key, and returns the ID of its tombstone. That is empty if the key has never been used.
func (s *Service) tombstone(ctx context.Context, key string) (id string, err error) {
	k := s.erasable(key)
	id, err = k.Delete(ctx)
	if err != nil || id != "" {
		return id, err
	}

	// The key has no log. If retention has removed it, under any build, the views still have its rows.
	err = s.retry(ctx, func(ctx context.Context) (err error) {
		k.Removed, err = facts.Removes(ctx, s.factsOf(s.model.Name).Store)
		return err
	})
	if err != nil || !k.Removed {
		return "", err
	}
	return k.Delete(ctx)
}

func (s *Service) erasable(key string) erase.Key {
	return erase.Key{Name: key, Engine: s.Engine, Store: announcing{s.Store, s.router, s.model.starts, s.committed}, Retry: s.model.Retry}
}

// delivered reports whether r brings a command or events from the service itself, not from a caller.
func (r request) delivered() bool {
	return strings.HasPrefix(r.id, reserved) && (r.Command.Data != "" || len(r.Compensation) > 0)
}

// prepareDeleted is prepare for what is delivered to a deleted key, or answers one that was. The entry
// keeps none of its data.
func (m *Model) prepareDeleted(_ any, r request) (envelope.Entry, []any, error) {
	var returned envelope.Message
	if r.Command.Data != "" { // Otherwise r is a compensation, which has nowhere to return to.
		returned.Compensation = r.Compensation
	}
	return envelope.Rejected(time.Now().UnixMicro(), r.from, returned, Deleted), nil, nil
}
