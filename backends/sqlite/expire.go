package sqlite

import (
	"bytes"
	"context"

	"github.com/goferry/goferry/backends/durable"
)

var _ durable.SummaryLister = engine{}

const summariesAtOnce = 1000

func (e engine) ListSummaries(ctx context.Context, from string) (logs []durable.LogSummary, next string, err error) {
	logs, err = table(ctx, e, func(l *durable.LogSummary) []any {
		return append(entryColumns(&l.Oldest), &l.Key, &l.First, &l.Len, &l.FirstBody, &l.LastBody)
	}, selectSummaries, e.kind, from, summariesAtOnce)
	if len(logs) == summariesAtOnce {
		next = logs[len(logs)-1].Key + "\x00" // As in keys.
	}
	return logs, next, err
}

func (e engine) ExpireLog(ctx context.Context, key string, entries []durable.StoredEntry) (string, error) {
	var lacking string
	err := e.do(ctx, key, 0, func(tx *tx) (err error) {
		lacking, err = tx.expire(e.kind, key, entries)
		return err
	})
	if err != nil {
		return "", err // As in CommitLog.
	}
	return lacking, nil
}

func (t *tx) expire(kind, key string, entries []durable.StoredEntry) (lacking string, err error) {
	var log, first, before, until int64
	last := entries[len(entries)-1]
	if err = t.answer(selectCut, []any{kind, key, last.Pos + 1}, &log, &first, &before, &lacking, &until); err == nil {
		err = t.answer(selectEntry, []any{log, last.Pos, last.ID}, new(bool))
	}
	switch {
	case err != nil:
		return "", err
	case before <= last.Pos:
		return "", errConflict
	case before > max(first, until):
		return lacking, nil
	case before > first:
		_, err = t.changed(advanceLog, log, before)
	}
	for len(entries) > 0 && err == nil { // One statement for each run of entries that get the same body.
		from, body, n := entries[0].Pos, entries[0].Body, 1
		for n < len(entries) && entries[n].Pos == from+int64(n) && bytes.Equal(entries[n].Body, body) {
			n++
		}
		if entries = entries[n:]; len(body) == 0 {
			_, err = t.changed(deleteEntries, log, from, from+int64(n))
		} else {
			_, err = t.changed(replaceBodies, log, from, from+int64(n), body)
		}
	}
	return "", err
}
