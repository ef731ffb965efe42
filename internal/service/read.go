package service

import (
	"context"
	"fmt"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/unshare"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/schedule"
)

// Reads go directly to the store, and use neither the lanes nor the cached states. So they include every command that
// any process has acknowledged, and do not wait for the key's queued commands.
//
// They copy their key and ID, whose memory the caller's server may reuse. A read that a store shares with other keys can
// outlive a caller that has timed out, and the progress of a rebuild is kept by key.

// EventsOf decodes the events of a row of key, or fails with [ErrTrimmed] if its entry is gone. E is the event type
// of the definition, or any.
func EventsOf[E any](m *Model, key string, row envelope.Row) ([]E, error) {
	if row.Entry == nil {
		return nil, fmt.Errorf("%w: entry %d of %s", ErrTrimmed, row.Pos, failure.Quote(key))
	}

	events, err := convertAll(row.Entry.Events, func(stored envelope.Value) (E, error) {
		decoded, err := m.Events.Decode(stored)
		event, _ := decoded.(E) // decoded may be nil with an error.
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

// Lookup returns the row of key with id. It decodes no state, so it also works for a key that this build could not
// decide a command for.
//
// The row of a trimmed entry is found too, with a nil Entry.
func (s *Service) Lookup(ctx context.Context, key, id string) (row envelope.Row, found bool, err error) {
	if err := checkKey("ID", id); err != nil {
		return row, false, err
	}
	key, id = unshare.Pair(key, id)

	log, err := retryRead(ctx, s.model.Retry, key, func(ctx context.Context) (envelope.Log, error) {
		return s.Store.ReadFor(ctx, key, []string{id})
	})
	if err != nil {
		return row, false, err
	}

	row, found = log.Find(id)
	return row, found, nil
}

// State reads the state of key from the store, and returns it with the offset of the key's next entry.
//
// The state is decoded or rebuilt for this call alone, so the caller may modify it. A rebuilt state is not stored.
func (s *Service) State(ctx context.Context, key string) (state any, next int64, err error) {
	key = unshare.Copy(key)
	loaded, err := retryRead(ctx, s.model.Retry, key, func(ctx context.Context) (stream, error) {
		return s.load(s.Store, ctx, key, nil)
	})
	return loaded.state, loaded.Len, err
}

// History returns up to limit rows of key, oldest first. The parameter from is the offset at which it starts. If that
// row was trimmed, it starts at the first row that remains.
func (s *Service) History(ctx context.Context, key string, from int64, limit int) ([]envelope.Row, error) {
	return s.readPage(ctx, key, from, limit, func(log envelope.Log) (start, end int64) {
		start = max(from, log.First)
		end = start + min(int64(limit), log.Len-start) // start+limit could overflow.
		return start, end
	})
}

// HistoryBefore returns up to limit rows of key, newest first. Their offsets are less than the parameter before.
func (s *Service) HistoryBefore(ctx context.Context, key string, before int64, limit int) ([]envelope.Row, error) {
	rows, err := s.readPage(ctx, key, before, limit, func(log envelope.Log) (start, end int64) {
		end = min(before, log.Len)
		start = max(end-int64(limit), log.First)
		return start, end
	})
	slices.Reverse(rows)
	return rows, err
}

// readPage returns the rows of key in the range that span chooses for the current log. The parameters offset and limit
// are the values from which span computes that range. readPage validates them, and has no other use for them.
func (s *Service) readPage(
	ctx context.Context, key string, offset int64, limit int, span func(envelope.Log) (start, end int64),
) ([]envelope.Row, error) {
	if offset < 0 || limit < 1 {
		return nil, fmt.Errorf("%w: the offset %d is negative or the limit %d is not positive", ErrInvalid, offset, limit)
	}

	key = unshare.Copy(key)
	return retryRead(ctx, s.model.Retry, key, func(ctx context.Context) ([]envelope.Row, error) {
		log, err := envelope.ReadMarks(ctx, s.Store, key)
		if err != nil {
			return nil, err
		}
		start, end := span(log)

		var rows []envelope.Row
		for row, err := range s.Store.Entries(ctx, key, start, end) {
			if err != nil {
				return nil, err
			}
			rows = append(rows, row)
		}

		if int64(len(rows)) < end-start {
			// Rows were trimmed between the two reads. A short page would look like the last one, so retry.
			return nil, &backends.Error{Op: "entries", Key: key, Class: backends.ErrConflict}
		}
		return rows, nil
	})
}

// retryRead validates key, calls the function read, and repeats that call after conflicts and transient errors. With an
// error it returns the zero value.
func retryRead[T any](
	ctx context.Context, retry schedule.Schedule, key string, read func(context.Context) (T, error),
) (T, error) {
	var zero T
	if err := checkKey("key", key); err != nil {
		return zero, err
	}

	// A backoff normally frees the concurrency slot of the batch that it runs in. But the caller may be a view that
	// holds a database connection. If another batch took the slot and needed that connection, each would wait for the
	// other. So Holding keeps the slot.
	value, err := schedule.RetryFailures[*backends.Error](schedule.Holding(ctx), retry, read)
	if err != nil {
		return zero, err
	}
	return value, nil
}
