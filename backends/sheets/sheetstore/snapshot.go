package sheetstore

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/ecma"
)

const (
	// maxBytes is the size at which a transaction is full.
	maxBytes = 1_700_000
	// maxChunk is how many rows one operation inserts or removes.
	maxChunk = 500
)

// snapshot has the rows that a batch has read, by table.
type snapshot map[string]*table

type table struct {
	rows  map[string]sheets.Row // by key
	order []string              // the keys as they were read, in the order of the sheet
}

func (t *table) inOrder() (rows []sheets.Row) {
	for _, key := range t.order {
		rows = append(rows, t.rows[key])
	}
	return rows
}

func newSnapshot(tables map[string]sheets.Snapshot) snapshot {
	s := snapshot{}
	for name, read := range tables {
		t := &table{rows: map[string]sheets.Row{}}
		for _, row := range read.Rows {
			key := text(row, columnKey)
			t.rows[key], t.order = row, append(t.order, key)
		}
		s[name] = t
	}
	return s
}

// row returns nil if there is no such row.
func (s snapshot) row(table, key string) sheets.Row {
	if t := s[table]; t != nil {
		return t.rows[key]
	}
	return nil
}

// change inserts a row or updates some of its fields. With nil fields it deletes the row.
type change struct {
	table, key string
	fields     sheets.Row
}

// tasks returns the tasks of changes to distinct rows, and their size. The error is permanent.
func (s snapshot) tasks(changes ...change) ([]sheets.Task, int, error) {
	tx := sheets.Transaction{ID: rand.Text()}
	for _, c := range changes {
		tx.Tasks = append(tx.Tasks, c.task(s.row(c.table, c.key)))
	}
	size, err := tx.Validate()
	if invalid, ok := errors.AsType[*sheets.Error](err); ok {
		cause := backends.ErrInvalid
		if invalid.Code == sheets.CodeTooLarge {
			cause = backends.ErrTooLarge
		}
		return nil, 0, rejected(fmt.Errorf("%w: %s", cause, invalid.Detail))
	}
	return tx.Tasks, size, nil
}

// task returns the task that makes the change if the row is still old.
func (c change) task(old sheets.Row) sheets.Task {
	version, _ := ecma.Finite(old[columnVersion])
	switch {
	case c.fields == nil:
		return sheets.Delete(rand.Text(), c.table, columnKey, version, sheets.Row{columnKey: c.key})
	case old == nil:
		return sheets.Insert(rand.Text(), c.table, columnKey, c.written(old))
	}
	return sheets.Update(rand.Text(), c.table, columnKey, version, c.written(old))
}

// stamp is a value for the field _version of a change, which is written in place of the next version.
type stamp int64

// written returns the fields with the key, and with their stamp or the version that follows that of old.
func (c change) written(old sheets.Row) sheets.Row {
	version, _ := ecma.Finite(old[columnVersion])
	row := maps.Clone(c.fields)
	row[columnKey], row[columnVersion] = c.key, version+1
	if chosen, ok := c.fields[columnVersion].(stamp); ok {
		row[columnVersion] = float64(chosen)
	}
	return row
}

func (s snapshot) apply(changes []change) {
	for _, c := range changes {
		switch rows := s[c.table].rows; {
		case c.fields == nil:
			delete(rows, c.key)
		case rows[c.key] == nil:
			rows[c.key] = c.written(nil)
		default:
			maps.Copy(rows[c.key], c.written(rows[c.key]))
		}
	}
}

// effective returns the first inserts of absent rows and deletions of present ones among changes, as
// many as fit one transaction next to a record, and the changes that it has not looked at.
func (s snapshot) effective(changes []change) (chunk, rest []change) {
	total := 0
	for i, c := range changes {
		done := (s.row(c.table, c.key) == nil) == (c.fields == nil)
		if done || slices.ContainsFunc(chunk, func(other change) bool { return other.key == c.key }) {
			continue
		}
		_, size, _ := s.tasks(c) // An invalid change fails its operation later.
		if total += size; total > maxBytes*3/4 || len(chunk) == maxChunk {
			return chunk, changes[i:]
		}
		chunk = append(chunk, c)
	}
	return chunk, nil
}

// selectRows selects the rows of changes.
func selectRows(changes ...change) sheets.Selection {
	keys := map[string][]string{}
	for _, c := range changes {
		keys[c.table] = append(keys[c.table], c.key)
	}
	return sheets.Selection{Keys: keys}
}
