package sheetstore

import (
	"context"
	"strings"

	"github.com/goferry/goferry/backends/sheets"
)

// readTable reads all rows of a table, with at least the given columns. A small table shares the requests of the
// other reads of its lane. A large one takes a lane of its own, because those reads would wait for all of its pages.
func (db *DB) readTable(ctx context.Context, laneTable, table string, columns ...string) (snapshot, error) {
	needs := sheets.Selection{Tables: []string{table}}
	if db.queue.ReadsInPages(table) {
		needs.Columns = map[string][]string{table: columns}
		laneTable = table + "\x00" + strings.Join(columns, ",")
	}
	return db.read(ctx, laneTable, needs)
}

// nextWindow splits off the changes whose rows one transaction reads. In a large table, reading those of all
// remaining changes each time would keep the other writers waiting.
func (db *DB) nextWindow(changes []change) (window, later []change) {
	if len(changes) <= maxChunk || !db.queue.ReadsInPages(changes[0].table) {
		return changes, nil
	}
	return changes[:maxChunk], changes[maxChunk:]
}

// selectRecordAndRows selects the record of key and at least its rows. In a large table it looks for them now, so
// that other writers need not wait for that. A commit that adds rows meanwhile also changes the record's fence.
func (e engine) selectRecordAndRows(ctx context.Context, key string) (sheets.Selection, error) {
	needs := e.selectRecord(key)
	if !e.db.queue.ReadsInPages(e.rows) {
		needs.Tables = []string{e.rows}
		return needs, nil
	}

	rows, err := e.scan(ctx, e.rows, columnRecord)
	var keys []string
	for _, row := range rows {
		if text(row, columnRecord) == encode(key) {
			keys = append(keys, text(row, columnKey))
		}
	}
	needs.Keys[e.rows] = keys
	return needs, err
}
