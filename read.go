package goferry

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/schedule"
)

// Entry is the stored result of one command or compensation. [Service.Trim] may add one that has
// neither events nor a rejection.
type Entry[E any] struct {
	// Key and ID are those of the request. Generated IDs, as of a [Message], start with "goferry:".
	Key, ID string
	// Offset is the position in the key's log. Offsets start at 0 and have no gaps.
	Offset int64
	// Time is when the command was decided, in UTC, by the clock of the deciding process.
	Time time.Time
	// From is the key that sent the message or returned the compensation, and otherwise empty.
	From string `json:",omitempty"`
	// Events is empty if the command was rejected.
	Events []E
	// Rejection is empty if the command was accepted.
	Rejection Rejection `json:",omitempty"`
	// Deleted marks the tombstone of [Service.Delete]. A view should remove its rows of Key.
	Deleted bool `json:",omitempty"`

	// The remaining fields may be private, so the JSON of an entry omits them.

	// Command is of the service's command type. It is nil if the entry has none, as a compensation, and a
	// json.RawMessage if this build cannot decode it, for example because its variant was removed.
	Command any `json:"-"`
	// Detail is the text of the error in which decide wrapped the rejection, if it did.
	Detail string `json:"-"`
	// Metadata is that of the [Request] that led to the entry, or nil.
	Metadata map[string]string `json:"-"`
}

// decoder turns stored rows into entries.
type decoder[E any] struct {
	events  variants[E]
	command func(envelope.Value) any
	tracer  *Tracer // set during Open
}

func (d decoder[E]) eventsOf(key string, row envelope.Row) ([]E, error) {
	if row.Entry == nil {
		return nil, fmt.Errorf("%w: entry %d of %s", ErrTrimmed, row.Pos, failure.Quote(key))
	}
	events, err := convertAll(row.Entry.Events, d.events.decode)
	if err != nil {
		return nil, fmt.Errorf("goferry: entry %d of %s: %w", row.Pos, failure.Quote(key), err)
	}
	return events, nil
}

func (d decoder[E]) entry(key string, row envelope.Row) (Entry[E], error) {
	events, err := d.eventsOf(key, row)
	if err != nil {
		return Entry[E]{}, err
	}
	return Entry[E]{
		Key: key, ID: row.ID, Offset: row.Pos, Time: time.UnixMicro(row.Entry.Time).UTC(),
		From: row.Entry.From, Events: events, Rejection: Rejection(row.Entry.Rejection),
		Deleted: envelope.IsTombstone(row.ID),
		Command: d.command(row.Entry.Command), Detail: row.Entry.Detail, Metadata: decodeMetadata(row.Entry.Metadata),
	}, nil
}

func (d decoder[E]) entries(key string, rows []envelope.Row) ([]Entry[E], error) {
	return convertAll(rows, func(row envelope.Row) (Entry[E], error) { return d.entry(key, row) })
}

// State returns the state of key, including every command that any process has acknowledged, and
// the offset of its next entry, from which [Service.Follow] can continue. For an unused key both
// are zero. The caller may modify the state.
func (s *Service[S, C, E]) State(ctx context.Context, key string) (state S, next int64, err error) {
	loaded, err := retryRead(ctx, s.model.Retry, key, func(ctx context.Context) (stream[S], error) {
		return s.load(s.store, ctx, key, nil)
	})
	return loaded.state, loaded.Len, err
}

// History returns up to limit entries of key, oldest first, starting at the offset from or at the
// first entry that was not trimmed. The next page starts at the last Offset plus one.
func (s *Service[S, C, E]) History(ctx context.Context, key string, from int64, limit int) ([]Entry[E], error) {
	return s.page(ctx, key, from, limit, func(log envelope.Log) (int64, int64) {
		start := max(from, log.First)
		return start, start + min(int64(limit), log.Len-start)
	})
}

// End is an offset beyond every entry, for the first page of [Service.HistoryBefore].
const End int64 = math.MaxInt64

// HistoryBefore returns up to limit entries of key with offsets below before, newest first. Pass
// [End] for the first page, and then the last Offset.
func (s *Service[S, C, E]) HistoryBefore(ctx context.Context, key string, before int64, limit int) ([]Entry[E], error) {
	entries, err := s.page(ctx, key, before, limit, func(log envelope.Log) (int64, int64) {
		end := min(before, log.Len)
		return max(end-int64(limit), log.First), end
	})
	slices.Reverse(entries)
	return entries, err
}

func (s *Service[S, C, E]) page(ctx context.Context, key string, offset int64, limit int, span func(envelope.Log) (start, end int64)) ([]Entry[E], error) {
	if offset < 0 || limit < 1 {
		return nil, fmt.Errorf("%w: the offset %d is negative or the limit %d is not positive", ErrInvalid, offset, limit)
	}
	return retryRead(ctx, s.model.Retry, key, func(ctx context.Context) ([]Entry[E], error) {
		log, err := envelope.ReadMarks(ctx, s.store, key)
		if err != nil {
			return nil, err
		}
		var rows []envelope.Row
		start, end := span(log)
		for row, err := range s.store.Entries(ctx, key, start, end) {
			if err != nil {
				return nil, err
			}
			rows = append(rows, row)
		}
		if int64(len(rows)) < end-start { // Trimmed meanwhile. A short page would look like the last.
			return nil, &backends.Error{Op: "entries", Key: key, Class: backends.ErrConflict}
		}
		return s.model.decode.entries(key, rows)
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
