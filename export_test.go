package goferry

import (
	"context"

	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/service/relay"
)

// Store returns the logs of s.
func (s *Service[S, C, E]) Store() envelope.Store { return s.store }

// Purge removes the log of a key, without the checks of ferryctl.
func (s *Service[S, C, E]) Purge(ctx context.Context, key string) error {
	log, err := s.store.Read(ctx, key)
	if err != nil {
		return err
	}
	return s.logs.Delete(ctx, key, log)
}

// OpenIdle is Open without any background work. The service needs no Close.
func OpenIdle[S, C, E any](ctx context.Context, db DB, d Definition[S, C, E]) (*Service[S, C, E], error) {
	return open(ctx, db, d)
}

// StoreOf returns the logs of a namespace of db.
func StoreOf(db DB, namespace string) envelope.Store { return openStorage(db, namespace).store }

// ReadMessage reads the first message of an entry, and returns a function that delivers it.
func (s *Service[S, C, E]) ReadMessage(ctx context.Context, key string, offset int64) (deliver func() error) {
	for row, err := range s.store.Entries(ctx, key, offset, offset+1) {
		letter := relay.Letter{Message: row.Entry.Messages[0], ID: envelope.MessageID(key, row, 0), From: key, Offset: offset, Time: row.Entry.Time}
		deliver = func() error {
			if err == nil {
				_, err = s.submitLetters(ctx, []relay.Letter{letter})
			}
			return err
		}
	}
	return deliver
}
