package service

import (
	"context"
	"fmt"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/schedule"
)

// EventsOf decodes the events of a row of key. E is their type, or any.
func EventsOf[E any](m *Model, key string, row envelope.Row) ([]E, error) {
	if row.Entry == nil {
		return nil, fmt.Errorf("%w: entry %d of %s", ErrTrimmed, row.Pos, failure.Quote(key))
	}
	events, err := convertAll(row.Entry.Events, func(stored envelope.Value) (E, error) {
		decoded, err := m.Events.Decode(stored)
		event, _ := decoded.(E)
		return event, err
	})
	if err != nil {
		return nil, fmt.Errorf("goferry: entry %d of %s: %w", row.Pos, failure.Quote(key), err)
	}
	return events, nil
}

// EventNames returns the stored name of each event of entry, or nil if events have no variants.
func (m *Model) EventNames(entry *envelope.Entry) []string {
	if len(m.EventVariants) == 0 || len(entry.Events) == 0 {
		return nil
	}

	names := make([]string, len(entry.Events))
	for i, event := range entry.Events {
		names[i] = event.Type
	}

	return names
}

// Lookup decodes no state, so it also works for a key that this build could not decide a command for.
func (s *Service) Lookup(ctx context.Context, key, id string) (row envelope.Row, found bool, err error) {
	if err := checkKey("ID", id); err != nil {
		return row, false, err
	}

	log, err := retryRead(ctx, s.model.Retry, key, func(ctx context.Context) (envelope.Log, error) {
		return s.Store.ReadFor(ctx, key, []string{id})
	})
	if err != nil {
		return row, false, err
	}

	row, found = log.Find(id)

	return row, found, nil
}

func (s *Service) State(ctx context.Context, key string) (state any, next int64, err error) {
	loaded, err := retryRead(ctx, s.model.Retry, key, func(ctx context.Context) (stream, error) {
		return s.load(s.Store, ctx, key, nil)
	})
	return loaded.state, loaded.Len, err
}

func (s *Service) History(ctx context.Context, key string, from int64, limit int) ([]envelope.Row, error) {
	return s.page(ctx, key, from, limit, func(log envelope.Log) (int64, int64) {
		start := max(from, log.First)
		return start, start + min(int64(limit), log.Len-start)
	})
}

func (s *Service) HistoryBefore(ctx context.Context, key string, before int64, limit int) ([]envelope.Row, error) {
	rows, err := s.page(ctx, key, before, limit, func(log envelope.Log) (int64, int64) {
		end := min(before, log.Len)
		return max(end-int64(limit), log.First), end
	})
	slices.Reverse(rows)
	return rows, err
}

func (s *Service) page(ctx context.Context, key string, offset int64, limit int, span func(envelope.Log) (start, end int64)) ([]envelope.Row, error) {
	if offset < 0 || limit < 1 {
		return nil, fmt.Errorf("%w: the offset %d is negative or the limit %d is not positive", ErrInvalid, offset, limit)
	}
	return retryRead(ctx, s.model.Retry, key, func(ctx context.Context) ([]envelope.Row, error) {
		log, err := envelope.ReadMarks(ctx, s.Store, key)
		if err != nil {
			return nil, err
		}
		var rows []envelope.Row
		start, end := span(log)
		for row, err := range s.Store.Entries(ctx, key, start, end) {
			if err != nil {
				return nil, err
			}
			rows = append(rows, row)
		}
		if int64(len(rows)) < end-start { // Trimmed meanwhile. A short page would look like the last.
			return nil, &backends.Error{Op: "entries", Key: key, Class: backends.ErrConflict}
		}
		return rows, nil
	})
}

func retryRead[T any](ctx context.Context, retry schedule.Schedule, key string, read func(context.Context) (T, error)) (none T, err error) {
	if err := checkKey("key", key); err != nil {
		return none, err
	}
	// A view that reads may hold a connection, so it must keep its lane's slot during backoff.
	value, err := schedule.RetryFailures[*backends.Error](schedule.Holding(ctx), retry, read)
	if err != nil {
		return none, err
	}
	return value, nil
}
