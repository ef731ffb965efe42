package memengine

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

var _ durable.SummaryLister = Engine{}

// trimmed has the trimmed entries that are not forgotten, by key and in order. Its lock is held while
// a log is trimmed or deleted.
type trimmed struct {
	sync.Mutex
	of map[string][]durable.StoredEntry
}

func search(entries []durable.StoredEntry, pos int64) (int, bool) {
	return slices.BinarySearchFunc(entries, pos, func(e durable.StoredEntry, pos int64) int { return cmp.Compare(e.Pos, pos) })
}

// trim is Trim that records what it has removed. e.trimmed is locked.
func (e Engine) trim(ctx context.Context, key string, before int64) (first int64, err error) {
	all, err := collect(e.LogStore.Entries(ctx, key, 0, before))
	if err != nil {
		return 0, err
	}
	if before = 0; len(all) > 0 {
		before = all[len(all)-1].Pos + 1 // Later ones may be committed meanwhile.
	}
	first, err = e.Trim(ctx, key, before)
	for i := 0; i < len(all) && all[i].Pos < first; i++ {
		e.trimmed.of[key] = append(e.trimmed.of[key], durable.StoredEntry{Pos: all[i].Pos, ID: all[i].ID, Trimmed: true})
	}
	return first, err
}

// Identities implements [durable.Expirer].
func (e Engine) Identities(ctx context.Context, key string, from, to int64) ([]durable.StoredEntry, error) {
	e.trimmed.Lock()
	defer e.trimmed.Unlock()
	page, err := e.Entries(ctx, key, from, to)
	for i := range page {
		page[i].Body = nil
	}
	all := e.trimmed.of[key]
	start, _ := search(all, from)
	end, _ := search(all, max(from, to))
	page = slices.Concat(all[start:min(end, start+pageSize)], page)
	return page[:min(len(page), pageSize)], err
}

// ExpireLog implements [durable.Expirer].
func (e Engine) ExpireLog(ctx context.Context, key string, entries []durable.StoredEntry) (lacking string, err error) {
	e.trimmed.Lock()
	defer e.trimmed.Unlock()
	last := entries[len(entries)-1]
	log, err := e.ReadFor(ctx, key, []string{last.ID})
	if err != nil {
		return "", err
	}
	if at, ok := log.Find(last.ID); !ok || at.Pos != last.Pos || last.Pos == log.Len-1 {
		return "", &backends.Error{Class: backends.ErrConflict}
	}
	for _, mark := range log.Marks {
		if mark.Shown <= last.Pos {
			return mark.View, nil
		}
	}
	if _, err := e.trim(ctx, key, last.Pos+1); err != nil {
		return "", err
	}
	all := e.trimmed.of[key]
	for _, entry := range entries {
		if i, ok := search(all, entry.Pos); ok && len(entry.Body) > 0 {
			all[i].Body = entry.Body
		} else if ok {
			e.Forget(key, all[i].ID)
			all[i].Trimmed = false
		}
	}
	e.trimmed.of[key] = slices.DeleteFunc(all, func(entry durable.StoredEntry) bool { return !entry.Trimmed })
	return "", nil
}

// ListSummaries implements [durable.SummaryLister] with a single page.
func (e Engine) ListSummaries(ctx context.Context, _ string) (logs []durable.LogSummary, next string, err error) {
	e.trimmed.Lock()
	defer e.trimmed.Unlock()
	keys, err := collect(e.Keys(ctx))
	slices.Sort(keys)
	for _, key := range keys {
		log, err := e.Read(ctx, key)
		first, errFirst := e.Entries(ctx, key, log.First, log.First+1)
		last, errLast := e.Entries(ctx, key, log.Len-1, log.Len)
		if err := cmp.Or(err, errFirst, errLast); err != nil {
			return nil, "", err
		}
		summary := durable.LogSummary{Key: key, First: log.First, Len: log.Len, FirstBody: first[0].Body, LastBody: last[0].Body}
		if trimmed := e.trimmed.of[key]; len(trimmed) > 0 {
			summary.Oldest = trimmed[0]
		}
		logs = append(logs, summary)
	}
	return logs, "", err
}

// Now implements [durable.Clock]. No other process can share the engine.
func (Engine) Now(context.Context) (time.Time, error) { return time.Now(), nil }
