package sheets

import (
	"maps"
	"slices"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
)

// show changes t, the table of a visible sheet, so that it shows the canonical one. If the tables
// were read for some keys only, it leaves the other rows alone.
func (t *table) show(canonical *table) {
	shared := t.shared(canonical)
	for _, row := range canonical.order {
		if t.covers(row.key) {
			t.showRow(row.key, canonical.writable(row, shared))
		}
	}
	for _, row := range t.order {
		if row.at > 0 && t.covers(row.key) && (canonical.rows[row.key] == nil || t.rows[row.key] != row) {
			t.dropRow(row, shared)
		}
	}
}

func (t *table) covers(key string) bool {
	_, found := slices.BinarySearch(t.keys, key)
	return found || t.keys == nil
}

// shared returns the headers that both tables have.
func (t *table) shared(other *table) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t.columns)), func(name string) bool {
		_, ok := other.columns[name]
		return !ok
	})
}

// writable returns cells of a row. The error of a formula cannot be written, and becomes a blank.
func (t *table) writable(row *tableRow, headers []string) Row {
	fields := Row{}
	for _, name := range headers {
		fields[name] = t.at(row.at, name)
		if _, ok := ecma.String(fields[name]); !ok {
			fields[name] = nil
		}
	}
	return fields
}

// showRow makes t show one row. It writes only cells that differ, so that links and formulas with
// the right value survive. It never writes the key of an existing row: if rows move meanwhile, the
// next sync still finds the wrong cells by their keys.
func (t *table) showRow(key string, fields Row) {
	row := t.rows[key]
	if row == nil {
		t.insert(key, fields)
		return
	}
	delete(fields, t.keyHeader)
	maps.DeleteFunc(fields, func(name string, v any) bool { return t.at(row.at, name) == v })
	if len(fields) > 0 {
		row.write = fields
	}
}

// dropRow deletes a row, or clears the shared columns if it has anything in others.
func (t *table) dropRow(row *tableRow, shared []string) {
	if row.gone = !t.annotated(row.at, shared); !row.gone {
		row.clear(shared)
	}
}

func (r *tableRow) clear(headers []string) {
	r.key, r.write = "", Row{}
	for _, name := range headers {
		r.write[name] = nil
	}
}

// annotated reports whether a row has anything in columns that are not shared.
func (t *table) annotated(at int, shared []string) bool {
	cells := t.tab.Row(at, t.tab.Cols)
	for _, name := range shared {
		cells[t.columns[name]] = nil
	}
	return slices.ContainsFunc(cells, func(v any) bool { return v != nil })
}
