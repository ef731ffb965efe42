package sheets

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// tableRef names a table, the title of its canonical sheet, and the header of its key column. keys
// has the keys of the rows that are needed, in order. visible says that it is the visible sheet.
type tableRef struct {
	name, title, keyHeader string
	keys                   []string
	visible                bool
	mirrorsTable           bool // It is a visible sheet whose rows have all been adopted.
}

// drift returns why the header of tab is not that of the table, or "".
func (r tableRef) drift(tab *grid.Tab) string {
	if r.visible {
		return visibleDrift(tab, []string{r.keyHeader})
	}
	return headerDrift(tab, r.keyHeader, versionHeader)
}

func (r tableRef) same(other tableRef) bool { return r.name == other.name }

// table is a canonical sheet as it will be after the groups that were applied to it in memory. It
// holds the keys and versions of all rows, or of those that a pass needs and their neighbours, and
// the other fields only if its view shows them.
type table struct {
	name      string // in tasks
	keyHeader string
	tab       *grid.Tab
	columns   map[string]int // by header
	keys      []string       // the keys of the rows that it was read for, in order
	rows      map[string]*tableRow
	order     []*tableRow       // rows of the sheet from the top, then new ones
	last      int               // the last row with a key or a version in the sheet, at least the header's
	drift     string            // why the table must not be written, "" if it may
	types     map[string]string // of a visible sheet: the declared types, by header
	adopting  bool              // its rows are being imported for the first time

	durations map[string]bool // the results of holdsDurations by header, once one is needed
}

type tableRow struct {
	at      int // its row in the sheet, 0 for a new one
	key     string
	version any
	write   Row // the fields to write, nil if the row stays as it is
	gone    bool
}

// headerOf reads the header row of a view. drift says what is wrong with it, "" for nothing.
func headerOf(tab *grid.Tab) (columns map[string]int, header []string, drift string) {
	columns = map[string]int{}
	for c := range tab.Width(1) {
		name, _ := ecma.String(tab.At(1, c))
		header = append(header, name)
		if name == "" {
			continue
		}
		if _, twice := columns[name]; twice {
			drift = cmp.Or(drift, repeatedHeader(c))
			continue
		}
		columns[name] = c
	}
	return columns, header, drift
}

func repeatedHeader(column int) string {
	return fmt.Sprintf("the header of column %s is there twice", grid.Column(column))
}

// visibleDrift is [headerDrift] for a visible sheet. The headers of people's own columns may repeat;
// those in needed and optional, and the sync's own, may not.
func visibleDrift(tab *grid.Tab, needed []string, optional ...string) string {
	columns, header, _ := headerOf(tab)
	ours := slices.Concat(needed, optional, []string{versionHeader, stampHeader, noteHeader})
	for c, name := range header {
		if name != "" && columns[name] != c && slices.Contains(ours, name) {
			return repeatedHeader(c)
		}
	}
	return lackingHeader(columns, needed)
}

// headerDrift returns why a sheet cannot be read as a table that needs the given columns, or "".
func headerDrift(tab *grid.Tab, needed ...string) string {
	columns, _, drift := headerOf(tab)
	return cmp.Or(drift, lackingHeader(columns, needed))
}

func lackingHeader(columns map[string]int, needed []string) string {
	for _, name := range needed {
		if _, ok := columns[name]; !ok {
			return fmt.Sprintf("the header lacks the column %q", name)
		}
	}
	return ""
}

// newTable reads a table from a view that shows its header, its keys and its versions. A visible
// sheet need not have versions.
func newTable(ref tableRef, tab *grid.Tab) *table {
	t := &table{name: ref.name, keyHeader: ref.keyHeader, tab: tab, rows: map[string]*tableRow{}, last: 1}
	t.columns, _, _ = headerOf(tab)
	if t.drift = ref.drift(tab); t.drift != "" {
		return t
	}
	last := tab.Last()
	for at := 2; at <= last; at++ {
		cell, version := t.at(at, ref.keyHeader), t.at(at, versionHeader)
		if cell != nil || version != nil {
			t.last = at
		}
		key, ok := ecma.String(cell)
		if !ok {
			t.drift = fmt.Sprintf("the key in row %d is an error", at)
		}
		if key == "" {
			continue
		}
		t.addExisting(&tableRow{at: at, key: key, version: version})
	}
	return t
}

// at returns a cell by its header. It is nil if there is no such column.
func (t *table) at(row int, header string) any {
	if c, ok := t.columns[header]; ok {
		return t.tab.At(row, c)
	}
	return nil
}

// clone returns a copy that shares no rows with t.
func (t *table) clone() *table {
	c := *t
	c.order, c.rows = make([]*tableRow, len(t.order)), make(map[string]*tableRow, len(t.rows))
	for i, row := range t.order {
		copied := *row
		c.order[i], c.rows[row.key] = &copied, &copied
	}
	return &c
}

// shows reports whether t was read for all rows that ref needs.
func (t *table) shows(ref tableRef) bool {
	return t.keyHeader == ref.keyHeader && (t.drift != "" || !slices.ContainsFunc(ref.keys, func(key string) bool {
		_, read := slices.BinarySearch(t.keys, key)
		return !read
	}))
}

func (t *table) addExisting(row *tableRow) {
	if twin := t.rows[row.key]; twin != nil && t.drift == "" {
		t.drift = fmt.Sprintf("rows %d and %d have the same key", twin.at, row.at)
	}
	if t.rows[row.key] == nil {
		t.rows[row.key] = row
	}
	t.order = append(t.order, row)
}

// current returns all fields of the row with that key, and false if there is none. The view must
// show them.
func (t *table) current(key string) (Row, bool) {
	row := t.rows[key]
	if row == nil {
		return nil, false
	}
	fields := Row{}
	for name, c := range t.columns {
		fields[name] = t.tab.At(row.at, c)
	}
	return fields, true
}

// apply changes the table by one task. It returns the function that takes the change back, or why
// the task cannot be applied.
func (t *table) apply(r queueRow) (undo func(), failure *Error) {
	refuse := func(code Code, detail string) (func(), *Error) {
		return nil, &Error{Code: code, Task: r.task.ID, Sheet: t.name, Detail: detail}
	}
	p, err := decodePayload(r.task.Operation, r.payload)
	if err != nil {
		return refuse(CodeInvalidTask, "payload does not fit the operation")
	}
	row := t.rows[r.task.KeyValue]
	switch {
	case t.drift != "":
		return refuse(CodeSchemaDrift, t.drift)
	case r.task.KeyHeader != t.keyHeader:
		return refuse(CodeSchemaDrift, "another column is the key of this table")
	case !t.models(p.fields):
		return refuse(CodeSchemaDrift, "the header lacks a field of the payload")
	case r.task.Operation == OpInsert:
		if row != nil {
			return refuse(CodeConflict, "a row with the key exists")
		}
		return t.insert(r.task.KeyValue, p.fields), nil
	case row == nil:
		return refuse(CodeConflict, "no row has the key")
	}
	version, ok := ecma.Finite(row.version)
	switch {
	case !ok:
		return refuse(CodeSchemaDrift, versionHeader+" of the row is not a number")
	case version != *r.task.ExpectedVersion:
		return refuse(CodeConflict, "the row is at another version than expected")
	case r.task.Operation == OpUpdate:
		return t.update(row, p.fields), nil
	}
	return t.remove(row), nil
}

// models reports whether the table has a column for every field.
func (t *table) models(fields Row) bool {
	for name := range fields {
		if _, ok := t.columns[name]; !ok {
			return false
		}
	}
	return true
}

func (t *table) insert(key string, fields Row) (undo func()) {
	row := &tableRow{key: key, version: fields[versionHeader], write: fields}
	t.rows[key] = row
	t.order = append(t.order, row)
	return func() {
		delete(t.rows, key)
		row.gone = true
	}
}

func (t *table) update(row *tableRow, fields Row) (undo func()) {
	before := *row
	merged := maps.Clone(before.write)
	if merged == nil {
		merged = Row{}
	}
	maps.Copy(merged, fields)
	row.write, row.version = merged, fields[versionHeader]
	return func() { *row = before }
}

func (t *table) remove(row *tableRow) (undo func()) {
	delete(t.rows, row.key)
	row.gone = true
	return func() {
		t.rows[row.key] = row
		row.gone = false
	}
}

// applyGroup applies all tasks of a transaction to the tables, or none if one fails.
func applyGroup(tables map[string]*table, g *group) *Error {
	var undo []func()
	for _, r := range g.rows {
		t := tables[r.task.Sheet]
		back, failure := (func())(nil), (*Error)(nil)
		if t == nil {
			failure = &Error{Code: CodeSheetNotFound, Task: r.task.ID, Sheet: r.task.Sheet, Detail: "the table is not set up or its sheet is gone"}
		} else {
			back, failure = t.apply(r)
		}
		if failure != nil {
			for _, f := range slices.Backward(undo) {
				f()
			}
			return failure
		}
		undo = append(undo, back)
	}
	return nil
}
