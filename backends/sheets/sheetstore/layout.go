package sheetstore

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets"
)

// Layout is a kind whose rows also show some of their fields in columns of their own, so that people can sum, sort
// and chart them. Make one with [NewLayout]; the zero value is not usable. It is safe for concurrent use.
//
// The cells are written together with their row, and take no further request. They are never read back: the row's
// JSON remains the data. So processes with other fields, or with none, can use the kind at the same time. The rows
// that they write are blank in the columns that they do not know, until [Layout.Backfill] fills them.
//
// A field becomes a cell as follows:
//
//   - A number or a boolean keeps its type. An integer of 2^53 or more, of either sign, becomes text.
//   - A [time.Time] becomes a date in UTC, to the millisecond, whatever the file's time zone is.
//   - Text stays text, even if it begins with = or looks like a number or a date. U+0000 and U+001F become U+FFFD.
//   - A type that marshals itself counts as what its JSON is. A list, a map or a struct becomes JSON text.
//   - Nil and the zero time leave the cell blank.
//
// So a decimal type that marshals as a string becomes text, which SUM ignores. Store money as whole cents or as a
// json.Number. In package tables, use cents, because a json.Number is text there too.
//
// These columns never make a row fail. If it would not fit a task with them, its text cells stay blank, and then the
// others too. All stay blank if the stored row is not the JSON of the layout's type.
type Layout struct {
	kind   string
	fields *rowFields
}

// NewLayout returns the layout of a kind whose rows have the type Row, a struct or a pointer to one. fields are the Go
// names of exported fields, which also become the headers. The error names a field that Row does not store, or
// whose column the table already has. NewLayout does no I/O, and panics if [durable.CheckKind] does.
func NewLayout[Row any](kind string, fields ...string) (*Layout, error) {
	rows := Tables(kind)[1]
	taken := append(rows.Columns, columnVersion)
	for _, name := range fields {
		if slices.Contains(taken, name) {
			return nil, fmt.Errorf("sheetstore: the table %q already has a column %q", rows.Name, name)
		}
		taken = append(taken, name)
	}

	found, err := findFields(reflect.TypeFor[Row](), fields)
	if err != nil {
		return nil, err
	}
	return &Layout{kind: kind, fields: found}, nil
}

// Tables is [Tables] with the layout's columns. In a new file they precede the JSON. In an existing one,
// [sheets.Queue.Initialize] adds them after the last header, as it does for any [sheets.Table].
func (l *Layout) Tables() []sheets.Table {
	tables := Tables(l.kind)
	rows := &tables[1]
	for _, field := range l.fields.shown {
		rows.Columns = slices.Insert(rows.Columns, slices.Index(rows.Columns, columnBody), field.Name)
		if isTime(field.Type) {
			rows.Dates = append(rows.Dates, field.Name)
		}
	}
	return tables
}

// Engine is [DB.Kind] for an engine that also writes the layout's columns. [Layout.Tables] must be set up.
func (l *Layout) Engine(db *DB) durable.Engine {
	return engine{db: db, records: l.kind, rows: l.kind + rowsSuffix, fields: l.fields}
}

// Backfill fills the blank cells of up to limit rows that were written without the layout, newest first. It returns
// how many rows it has dealt with, which is less than limit if none is left. Writers may go on meanwhile, and after an
// error it can be called again.
//
// It reads the whole table. Each row takes a task, which occupies 19 cells until cleanup, so choose a limit for which
// the file has space: 50,000 rows take about a tenth of it. It shares the quota with writers, who can wait a
// minute while it fills thousands of rows.
func (l *Layout) Backfill(ctx context.Context, db *DB, limit int) (filled int, err error) {
	if limit < 1 {
		return 0, fmt.Errorf("sheetstore: Backfill: the limit is %d, but must be positive", limit)
	}

	table := l.kind + rowsSuffix
	read, err := db.queue.ReadRows(ctx, sheets.Selection{Tables: []string{table}, Linearizable: true})
	if err != nil {
		return 0, batchFailure(err, false)
	}

	var keys []string
	for _, row := range slices.Backward(read[table].Rows) {
		if len(keys) < limit && len(l.completion(row).fields) > 0 {
			keys = append(keys, text(row, columnKey))
		}
	}

	for filled < len(keys) {
		n, err := l.fillSome(ctx, db, keys[filled:min(filled+maxChunk, len(keys))])
		if err != nil {
			return filled, err
		}
		filled += n
	}
	return filled, nil
}

// fillSome completes as many of the first rows with these keys as fit one transaction, and returns their number. It
// reads them again, because they may have been removed or replaced.
func (l *Layout) fillSome(ctx context.Context, db *DB, keys []string) (int, error) {
	table := l.kind + rowsSuffix
	needs := sheets.Selection{Keys: map[string][]string{table: keys}}

	var done int
	err := db.write(ctx, l.kind, needs, func(seen snapshot) ([]change, error) {
		var changes []change
		total := 0
		for done = 0; done < len(keys) && total < maxBytes/2; done++ {
			c := l.completion(seen.row(table, keys[done]))
			if len(c.fields) == 0 {
				continue
			}

			_, size, _ := seen.tasks(c) // The completion has been validated.
			total += size
			changes = append(changes, c)
		}
		return changes, nil
	})
	if err != nil {
		return 0, err
	}
	return done, nil
}

// completion returns the change that fills the blank cells of row. It has no fields if there is nothing to fill, or if
// row is nil or cannot be decoded.
func (l *Layout) completion(row sheets.Row) change {
	c := change{table: l.kind + rowsSuffix, key: text(row, columnKey), fields: sheets.Row{}}
	d := newDecoder(row)
	body := d.bytes(columnBody)
	if d.err != nil {
		return c
	}

	cells := l.fields.cells(body)
	for name := range cells {
		if row[name] != nil {
			delete(cells, name)
		}
	}
	return c.withCellsThatFit(row, cells)
}
