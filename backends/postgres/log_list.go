package postgres

import (
	"context"
	"strconv"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/store/bundled"
)

var _ bundled.Seeker = engine{}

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

// SeekLogs implements [bundled.Seeker]. The cursor of ListLogs is the first key that it may return.
func (e engine) SeekLogs(prefix, after string) string {
	if after == "" {
		return prefix
	}

	return keyAfter(after)
}

func (e engine) Views(ctx context.Context) ([]string, error) {
	return queryColumn[string](ctx, e, e.sql.views, "")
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
