// Package memengine is the [durable.LogEngine] behind goferry.Memory. It keeps encoded bytes, so
// tests in memory run the same codecs and the same store as a service on a database.
package memengine

import (
	"context"
	"iter"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/store/bundled"
)

// pageSize is the most entries that Entries returns, so that long reads take several calls.
const pageSize = 256

type byteLog = backends.Log[[]byte, string, []byte]

// Engine is the logs of one namespace. The methods for registration, Left, Progress and Drop are
// those of the embedded store. Create one with [New].
type Engine struct {
	*memory.LogStore[string, []byte, string, []byte]
	trimmed *trimmed
}

var _ durable.KeyRegistrar = Engine{}

// New returns an empty engine.
func New() Engine {
	return Engine{memory.NewLog[string, []byte, string, []byte](), &trimmed{of: map[string][]durable.StoredEntry{}}}
}

// ReadLog implements [durable.LogEngine].
func (e Engine) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	log, err := e.ReadFor(ctx, key, ids)
	if err != nil {
		return durable.StoredLog{}, err
	}
	stored := durable.StoredLog{Fence: log.Fence, First: log.First, Len: log.Len, State: log.State, Marks: log.Marks}
	for _, id := range ids {
		if at, ok := log.Find(id); ok {
			stored.Found = append(stored.Found, storedEntry(at))
		}
	}
	return stored, nil
}

// ReadMarks implements [durable.MarkReader].
func (e Engine) ReadMarks(ctx context.Context, key string) (durable.StoredLog, error) {
	log, err := e.ReadLog(ctx, key, nil)
	log.State = nil
	return log, err
}

func storedEntry(at backends.At[string, []byte]) durable.StoredEntry {
	return durable.StoredEntry{Pos: at.Pos, ID: at.ID, Body: at.Entry, Trimmed: at.Trimmed}
}

// CommitLog implements [durable.LogEngine].
func (e Engine) CommitLog(ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	before := byteLog{Fence: fence, Len: added[0].Pos}
	after := before
	for _, entry := range added {
		after = after.Append(entry.ID, entry.Body, state)
	}
	committed, err := e.Commit(ctx, key, before, after)
	for i, mark := range committed.Marks {
		if mark.Shown == before.Len && slices.Contains(hint.Of(ctx).Idle, mark.View) {
			if moved, err := e.Move(ctx, key, mark, backends.Move{Shown: after.Len}); err == nil { // Otherwise it is merely pending.
				committed.Marks[i] = moved
			}
		}
	}
	return committed.Fence, committed.Marks, err
}

var _ bundled.Engine = Engine{}

// Traits implements [bundled.Engine]. Commits share nothing, so a duplicate ID harms no other.
func (Engine) Traits() bundled.Traits {
	return bundled.Traits{GatherBelow: bundled.UsualGatherBelow, ChecksUnread: true}
}

// Entries implements [durable.LogEngine].
func (e Engine) Entries(ctx context.Context, key string, from, to int64) ([]durable.StoredEntry, error) {
	var page []durable.StoredEntry
	for at, err := range e.LogStore.Entries(ctx, key, from, to) {
		if err != nil {
			return nil, err
		}
		if page = append(page, storedEntry(at)); len(page) == pageSize {
			break
		}
	}
	return page, nil
}

// MoveMark implements [durable.LogEngine].
func (e Engine) MoveMark(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	return e.Move(ctx, key, read, move)
}

// ListBehind implements [durable.LogEngine] with a single page.
func (e Engine) ListBehind(ctx context.Context, view string, parked bool, _ string) (keys []string, next string, err error) {
	if !parked {
		keys, err = collect(e.Behind(ctx, view))
		return keys, "", err
	}
	all, err := collect(e.Parked(ctx, view))
	for _, p := range all {
		keys = append(keys, p.Key)
	}
	return keys, "", err
}

// ListLogs implements [durable.LogEngine] with a single page.
func (e Engine) ListLogs(ctx context.Context, _ string) (keys []string, next string, err error) {
	keys, err = collect(e.Keys(ctx))
	return keys, "", err
}

func collect[T any](seq iter.Seq2[T, error]) (all []T, _ error) {
	for item, err := range seq {
		if err != nil {
			return nil, err
		}
		all = append(all, item)
	}
	return all, nil
}

// Registering reports false, because ListBehind itself completes a registration.
func (Engine) Registering(context.Context, string) (bool, error) { return false, nil }

// LagOf implements [durable.LogEngine].
func (e Engine) LagOf(ctx context.Context, view string) (backends.Lag, error) {
	return e.Lag(ctx, view)
}

// TrimLog implements [durable.LogEngine]. A view that holds it up is named by the error.
func (e Engine) TrimLog(ctx context.Context, key string, before int64) (first int64, lacking string, err error) {
	e.trimmed.Lock()
	defer e.trimmed.Unlock()
	first, err = e.trim(ctx, key, before)
	return first, "", err
}

// DeleteLog implements [durable.LogEngine].
func (e Engine) DeleteLog(ctx context.Context, key string, fence backends.Fence) error {
	e.trimmed.Lock()
	defer e.trimmed.Unlock()
	err := e.Delete(ctx, key, byteLog{Fence: fence})
	if err == nil {
		delete(e.trimmed.of, key)
	}
	return err
}
