package sqlite

import (
	"bytes"
	"context"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
)

var (
	_ durable.SummaryLister = engine{}
	_ bundled.PrefixReader  = engine{}
)

// summariesPerPage is the number of logs in a page of ListSummaries.
const summariesPerPage = 1000

// ListSummaries implements [durable.SummaryLister].
func (e engine) ListSummaries(ctx context.Context, from string) (logs []durable.LogSummary, next string, err error) {
	columns := func(l *durable.LogSummary) []any {
		return append(entryColumns(&l.Oldest), &l.Key, &l.First, &l.Len, &l.FirstBody, &l.LastBody)
	}

	logs, err = queryAll(ctx, e, columns, selectSummaries, e.kind, from, summariesPerPage)
	if len(logs) == summariesPerPage {
		next = keyAfter(logs[len(logs)-1].Key)
	}
	return logs, next, err
}

// EntryPrefixes implements [bundled.PrefixReader].
func (e engine) EntryPrefixes(ctx context.Context, key string, from, to int64) ([]durable.StoredEntry, error) {
	return queryAll(ctx, e, entryColumns, selectPrefixes, e.kind, key, from, to, pageSize)
}

// ExpireLog implements [durable.Expirer].
func (e engine) ExpireLog(ctx context.Context, key string, entries []durable.StoredEntry) (string, error) {
	var lacking string
	err := e.submitWrite(ctx, key, 0, func(tx *tx) (err error) {
		lacking, err = tx.expire(e.kind, key, entries)
		return err
	})
	if err != nil {
		return "", err // The write may still be running, and set lacking.
	}
	return lacking, nil
}

// expire trims a log up to and including the last of the given entries, and then replaces their bodies or deletes them
// (see replaceEntries). If a view has yet to project an entry that would be trimmed, expire changes nothing and returns
// the name of that view.
func (t *tx) expire(kind, key string, entries []durable.StoredEntry) (lacking string, err error) {
	last := entries[len(entries)-1]
	bounds, err := t.readTrimBounds(kind, key, last.Pos+1)
	if err != nil {
		return "", err
	}

	// Report a conflict unless the log has an entry with last.Pos and last.ID, and at least one entry after that.
	// bounds.wanted stops at the log's final entry, so it exceeds last.Pos only if there is a later entry.
	if err := t.scanRow(selectEntry, []any{bounds.logID, last.Pos, last.ID}, new(bool)); err != nil {
		return "", err
	}
	if bounds.wanted <= last.Pos {
		return "", errConflict
	}

	if bounds.wanted > bounds.first {
		if bounds.wanted > bounds.allowed {
			return bounds.slowestView, nil
		}
		if _, err := t.execStmt(advanceLog, bounds.logID, bounds.wanted); err != nil {
			return "", err
		}
	}
	return "", t.replaceEntries(bounds.logID, entries)
}

// replaceEntries overwrites the stored body of each given entry, or deletes the entry if the new body is empty. It uses
// one statement for each run of consecutive entries with the same body.
func (t *tx) replaceEntries(logID int64, entries []durable.StoredEntry) error {
	for len(entries) > 0 {
		n := runLength(entries)
		from := entries[0].Pos
		to := from + int64(n)
		body := entries[0].Body

		var err error
		if len(body) == 0 {
			_, err = t.execStmt(deleteEntries, logID, from, to)
		} else {
			_, err = t.execStmt(replaceBodies, logID, from, to, body)
		}
		if err != nil {
			return err
		}

		entries = entries[n:]
	}
	return nil
}

// runLength returns how many entries at the start of entries have consecutive offsets and the same body.
func runLength(entries []durable.StoredEntry) int {
	first := entries[0]
	for n := 1; n < len(entries); n++ {
		consecutive := entries[n].Pos == first.Pos+int64(n)
		if !consecutive || !bytes.Equal(entries[n].Body, first.Body) {
			return n
		}
	}
	return len(entries)
}
