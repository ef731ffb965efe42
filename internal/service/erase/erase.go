// Package erase deletes and trims the keys of a service. It serves both goferry.Service and ferryctl,
// and decodes no user type. See internal/service/DESIGN.md#deletion-and-retention.
package erase

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/schedule"
)

// Log is the log of a key.
type Log = envelope.Log

// Key is a key of a service.
type Key struct {
	Name   string
	Engine durable.LogEngine
	// Store reads and commits the logs of Engine.
	Store envelope.Store
	Retry schedule.Schedule
	// Removed means that retention may have removed the log. The views then need a tombstone even if the key has no log.
	Removed bool
}

// KeyOf returns the key with this name of the service that is stored in engine.
func KeyOf(engine durable.LogEngine, name string, retry schedule.Schedule) Key {
	return Key{Name: name, Engine: engine, Store: durable.NewLogWith(engine, envelope.Codecs()), Retry: retry}
}

// Read returns the log of k, with the entries that have these IDs. It fails if the log does not belong to a service.
func (k Key) Read(ctx context.Context, ids ...string) (envelope.Log, error) {
	log, err := k.Store.ReadFor(ctx, k.Name, ids)
	if err == nil && log.Len > 0 && log.State.State == "" {
		err = envelope.ErrForeign
	}
	return log, err
}

// Delete replaces the state of k with a tombstone, and trims the entries before that. It returns the
// tombstone's ID, which is empty if k has no log and is not Removed. After an error, call it again.
func (k Key) Delete(ctx context.Context) (id string, err error) {
	var attempted []string // the ID of the tombstone that the latest attempt has tried to commit, if any
	log, err := schedule.RetryFailures[*backends.Error](ctx, k.Retry, func(ctx context.Context) (envelope.Log, error) {
		log, err := k.Read(ctx, attempted...)
		if err != nil {
			return log, err
		}

		neverUsed := log.Len == 0 && !k.Removed
		endsWithTombstone := log.State.Deleted && log.State.Start == log.Len
		if neverUsed || endsWithTombstone {
			return log, nil
		}
		if len(log.Own()) > 0 {
			// An earlier attempt has committed, but its reply was lost. The key has been used since, and must not be
			// deleted a second time.
			return log, nil
		}

		if err := k.CheckDelete(ctx, log); err != nil {
			return log, err
		}

		attempted = []string{envelope.TombstoneID(log.Len)}
		head := envelope.Head{Version: log.State.Version, State: envelope.ZeroState, Start: log.Len + 1, Deleted: true}
		return k.commitHead(ctx, log, attempted[0], head)
	})
	if err != nil || log.Len == 0 {
		return "", err
	}

	tombstone := log.State.Start - 1
	if own := log.Own(); len(own) > 0 { // Start may have moved, if the key has been used since.
		tombstone = own[0].Pos
	}

	_, err = k.logs().Trim(ctx, k.Name, tombstone)
	return envelope.TombstoneID(tombstone), err
}

// Purge removes the log of a deleted key, including its IDs. It fails with a conflict if the key has changed since log
// was read.
func (k Key) Purge(ctx context.Context, log envelope.Log) error {
	if err := k.CheckPurge(ctx, log); err != nil {
		return err
	}
	return k.logs().Delete(ctx, k.Name, log)
}

// Trim removes the entries of k below the offset before, but keeps the last entry of the log. It returns the offset
// of the first entry that remains.
//
// The head may also hold the state of the previous version, with values that later events have overwritten. Trim
// removes that state too, if an entry below before has changed it.
//
// If there is anything to remove, Trim first calls secure with the log. secure must fail unless the state can be read
// without those entries.
func (k Key) Trim(ctx context.Context, before int64, secure func(envelope.Log) error) (first int64, err error) {
	// A view that trims may hold a connection, so it must keep its lane's slot during backoff.
	var outdated bool
	log, err := schedule.RetryFailures[*backends.Error](schedule.Holding(ctx), k.Retry, func(ctx context.Context) (envelope.Log, error) {
		log, err := k.Read(ctx)
		if err != nil {
			return log, err
		}

		outdated, err = k.previousOutdated(ctx, log, before)
		return log, err
	})
	if err != nil {
		return log.First, err
	}

	// Keep the entries that are committed after this read. They may come from another build, and then the caller's
	// build needs them to bring its state up to date.
	before = min(before, log.Len)
	end := min(before, log.Len-1)
	if end <= log.First && !outdated {
		return log.First, nil
	}

	if err := secure(log); err != nil {
		return log.First, err
	}

	first, err = k.logs().Trim(ctx, k.Name, end)
	if errors.Is(err, backends.ErrHeldUp) {
		before = first // A view has stopped the trim early. Only the removed entries count against the previous state.
	} else if err != nil {
		return first, err
	}

	if outdated {
		err = cmp.Or(k.dropPrevious(ctx, before), err)
	}
	return first, err
}

// previousOutdated reports whether the state of the previous version may hold a value that an entry
// below before has overwritten.
func (k Key) previousOutdated(ctx context.Context, log envelope.Log, before int64) (bool, error) {
	previous := log.State.Previous
	if previous.State == "" {
		return false, nil
	}
	if previous.Offset < log.First {
		return true, nil // Entries that followed the state are already trimmed, and may have had events.
	}

	for row, err := range k.Store.Entries(ctx, k.Name, previous.Offset, min(before, log.Len)) {
		if err != nil || len(row.Entry.Events) > 0 {
			return true, err
		}
	}
	return false, nil
}

// dropPrevious removes the state of the previous version from the head, if a new read shows that it is still outdated.
func (k Key) dropPrevious(ctx context.Context, before int64) error {
	_, err := schedule.RetryFailures[*backends.Error](ctx, k.Retry, func(ctx context.Context) (envelope.Log, error) {
		log, err := k.Read(ctx)
		if err != nil {
			return log, err
		}
		if outdated, err := k.previousOutdated(ctx, log, before); err != nil || !outdated {
			return log, err
		}

		head := log.State
		head.Previous = envelope.Snapshot{}
		return k.commitHead(ctx, log, envelope.StateID(head.Version, log.Len), head)
	})
	return err
}

// commitHead replaces the head of log. It appends an empty entry with this ID, because stores commit a state only
// with an entry.
func (k Key) commitHead(ctx context.Context, log envelope.Log, id string, head envelope.Head) (envelope.Log, error) {
	return k.Store.Commit(ctx, k.Name, log, log.Append(id, &envelope.Entry{Time: time.Now().UnixMicro()}, head))
}

func (k Key) logs() *durable.LogStore[string, envelope.Head, string, *envelope.Entry] {
	return durable.NewLogWith(k.Engine, envelope.Codecs())
}

// Scrub removes the copies of deleted data from the files of engine, if it is a [durable.Scrubber].
func Scrub(ctx context.Context, engine durable.LogEngine, retry schedule.Schedule) error {
	scrubber, ok := durable.As[durable.Scrubber](engine)
	if !ok {
		return nil
	}

	_, err := schedule.RetryFailures[*backends.Error](ctx, retry, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, scrubber.Scrub(ctx)
	})
	return err
}
