package sheets

import (
	"maps"
	"slices"
	"strings"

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
// the right value survive. It leaves the key of an existing row alone: if rows move meanwhile, the
// next sync still finds the wrong cells by their keys. The exception is a key that is computed from a
// cell that is written. It would change, so its value replaces its formula.
func (t *table) showRow(key string, fields Row) {
	row := t.rows[key]
	if row == nil {
		t.insert(key, fields)
		return
	}
	delete(fields, t.keyHeader)
	maps.DeleteFunc(fields, func(name string, v any) bool { return t.displays(row.at, name, v) })
	if len(fields) == 0 {
		return
	}

	if t.changesKey(row, fields) {
		fields[t.keyHeader] = t.at(row.at, t.keyHeader)
	}
	row.write = fields
}

// changesKey reports whether the key of a row is computed from one of fields.
func (t *table) changesKey(row *tableRow, fields Row) bool {
	sources := t.keySources(row)
	for name := range fields {
		if slices.Contains(sources, t.columns[name]) {
			return true
		}
	}
	return false
}

// dropRow deletes a row, or clears the shared columns if it has anything in others, or a formula.
func (t *table) dropRow(row *tableRow, shared []string) {
	if row.gone = !t.annotated(row.at, t.clearable(row, shared)); !row.gone {
		t.clear(row, shared)
	}
}

func (t *table) clear(row *tableRow, headers []string) {
	row.key, row.write = "", Row{}
	for _, name := range t.clearable(row, headers) {
		row.write[name] = nil
	}
}

// clearable returns headers without those whose cell has a formula, because it may fill other rows too.
func (t *table) clearable(row *tableRow, headers []string) []string {
	return slices.DeleteFunc(slices.Clone(headers), func(name string) bool {
		formula := t.cell(row.at, name).Formula
		return formula != "" && name != t.keyHeader && !strings.HasPrefix(strings.ToUpper(formula), "=HYPERLINK(")
	})
}

// annotated reports whether a row has a value or a formula in columns that are not shared.
func (t *table) annotated(at int, shared []string) bool {
	for c := range t.tab.Cols {
		filled := t.tab.At(at, c) != nil || t.tab.Cell(at, c).Formula != ""
		if filled && !slices.ContainsFunc(shared, func(name string) bool { return t.columns[name] == c }) {
			return true
		}
	}
	return false
}
