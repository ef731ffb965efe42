package postgres

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/stable/share"
)

func (e engine) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	return e.readLog(ctx, &logRead{storeKey: storeKey{e.kind, key}, ids: ids})
}

func (e engine) ReadMarks(ctx context.Context, key string) (durable.StoredLog, error) {
	return e.readLog(ctx, &logRead{storeKey: storeKey{e.kind, key}, stateless: true})
}

// readLog runs op in a statement that it shares with other reads.
func (e engine) readLog(ctx context.Context, op *logRead) (durable.StoredLog, error) {
	if err := cmp.Or(e.check(op.key), e.check(op.ids...)); err != nil {
		return durable.StoredLog{}, classify(ctx, err)
	}
	if err := e.logReads.Do(ctx, op); err != nil {
		return durable.StoredLog{}, classify(ctx, err)
	}

	if op.run == 0 {
		return op.log, nil
	}

	// Any other caller than a pipeline may be about to acknowledge the entries that were found.
	read := e.barrierLog.afterRead(op.run)
	if !e.confirmLater(ctx, read) && len(op.log.Found) > 0 {
		if err := e.awaitStandby(ctx, read); err != nil {
			return durable.StoredLog{}, classify(ctx, err)
		}
	}
	return op.log, nil
}

func (e engine) CommitLog(
	ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry,
) (backends.Fence, []backends.Mark, error) {
	group := e.appends
	if fence == 0 {
		group = e.newLogs
	}

	op := e.newCommit(ctx, key, fence, state, added, "")
	if err := submitWrite(ctx, e, group, op, key, op.ids()); err != nil {
		return 0, nil, err // Do not read op: if ctx has ended, the group may still be writing to it.
	}
	return op.fence, op.marks, nil
}

func (e engine) Entries(ctx context.Context, key string, from, to int64) ([]durable.StoredEntry, error) {
	return e.readPage(ctx, e.pageReads, key, from, to)
}

// readPage reads a page of entries in a statement that it shares with the other reads of group.
func (e engine) readPage(
	ctx context.Context, group *share.Group[*pageRead], key string, from, to int64,
) ([]durable.StoredEntry, error) {
	if err := e.check(key); err != nil {
		return nil, classify(ctx, err)
	}

	op := &pageRead{storeKey: storeKey{e.kind, key}, from: from, to: to}
	if err := group.Do(ctx, op); err != nil {
		return nil, classify(ctx, err)
	}
	return op.entries, nil
}

// Left returns the entries of key that view has skipped, in the order of their offsets.
func (e engine) Left(ctx context.Context, key, view string) ([]backends.Left, error) {
	type row struct {
		backends.Left
		sinceMillis int64
	}
	columns := func(r *row) []any { return []any{&r.Pos, &r.sinceMillis, &r.Tries, &r.Cause, &r.Parked} }
	rows, err := queryRows(ctx, e, columns, e.sql.leftOut, key, view)

	skipped := make([]backends.Left, len(rows))
	for i, r := range rows {
		skipped[i] = r.Left
		skipped[i].Since = time.UnixMilli(r.sinceMillis)
	}
	return skipped, err
}

// ListBehind returns a page of the keys that are pending for view or, with parked, that have only skipped entries which
// are no longer retried. Its cursor is the id of a row in the table log.
func (e engine) ListBehind(
	ctx context.Context, view string, parked bool, from string,
) (keys []string, next string, err error) {
	sql := e.sql.behindView
	if parked {
		sql = e.sql.parkedView
	}
	firstID, _ := strconv.ParseInt(from, 10, 64) // The empty cursor gives 0, which is before all logs.

	type log struct {
		id  int64
		key string
	}
	columns := func(l *log) []any { return []any{&l.id, &l.key} }
	logs, err := queryRows(ctx, e, columns, sql, view, firstID, pageSize)

	for _, l := range logs {
		keys = append(keys, l.key)
	}
	if len(logs) == pageSize {
		next = strconv.FormatInt(logs[pageSize-1].id+1, 10)
	}
	return keys, next, err
}

// ListLogs returns a page of the keys of all logs, in byte order.
func (e engine) ListLogs(ctx context.Context, from string) (keys []string, next string, err error) {
	return e.listKeys(ctx, e.sql.logKeys, from)
}

func (e engine) LagOf(ctx context.Context, view string) (backends.Lag, error) {
	return e.queryLag(ctx, e.sql.lagOf, view)
}

func (e engine) Progress(ctx context.Context, view string) (behind, logs int64, err error) {
	type progress struct{ behind, logs int64 }
	columns := func(p *progress) []any { return []any{&p.behind, &p.logs} }

	rows, err := queryRows(ctx, e, columns, e.sql.progress, view)
	if err != nil {
		return 0, 0, err
	}
	return rows[0].behind, rows[0].logs, nil
}
