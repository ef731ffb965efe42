package sheets

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/goferry/goferry/backends/sheets/internal/coltype"
	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// inspect returns an error with every reason why a sheet that people have filled cannot become the
// table t, or nil. Once a row is imported, a sync would undo its correction in the sheet, so this
// comes first.
func inspect(t Table, sheet *table) error {
	var found problems
	found.addSimilarHeaders(sheet.tab, t.header())
	if err := usable(sheet.tab, t.Key, t.header()...); err != nil {
		unusable := errorOf(err)
		found.add(unusable.Detail, place{row: unusable.Row, column: noCell})
		return found.asError(sheet.tab) // The rows cannot be read.
	}
	if sheet.tab.Width(1) == 0 {
		return nil
	}

	complete := found.addMissingHeaders(t, sheet)
	found.addKeys(sheet)
	found.addMergedKeys(sheet, t.Columns)
	for i, row := range sheet.order {
		if i == len(sheet.order)-1 && labelsTotal(row.key) && !sheet.addsUp(row, t.Columns) {
			found.add("the last row looks like a total; clear its key to keep it out of the table, or move it up if it is a record", sheet.placeOf(row.at, t.Key))
			continue
		}

		if problem := sheet.recordProblem(row, t.Columns); problem != "" {
			found.add(problem, sheet.placeOf(row.at, t.Key))
			if problem != problemComputedKey {
				continue // The row is not to become a record, so its cells do not matter.
			}
		}

		fields, valid := found.addCells(sheet, row.at, t.header())
		if !valid || !complete || t.CheckEdit == nil {
			continue
		}
		if err := t.CheckEdit(fields); err != nil {
			found.add(cmp.Or(err.Error(), "the row is not valid"), place{row: row.at, column: wholeRow})
		}
	}
	return found.asError(sheet.tab)
}

// addSimilarHeaders reports the headers that almost match one of columns, because an import would miss
// their values. existing has the columns that the table has already.
func (p *problems) addSimilarHeaders(tab *grid.Tab, columns []string, existing ...string) {
	_, header, _ := headerOf(tab)
	for _, name := range union(header, columns)[len(header):] {
		for c, text := range header {
			if resembles(text, name) && name != versionHeader && !slices.Contains(columns, text) && !slices.Contains(existing, text) {
				p.add(fmt.Sprintf("the header is %q, but the table's is %q; make them the same", text, name), place{row: 1, column: c})
			}
		}
	}
}

// addMissingHeaders reports the required columns that a sheet with rows lacks, and whether there is
// none. Text may be blank, so its column is missed only if it may be there under another name.
func (p *problems) addMissingHeaders(t Table, sheet *table) (complete bool) {
	_, header, _ := headerOf(sheet.tab)
	var others []string
	for c, text := range header {
		if text != "" && !slices.Contains(t.header(), text) && text != stampHeader && text != noteHeader {
			others = append(others, fmt.Sprintf("%q in %s1", text, grid.Column(c)))
		}
	}

	complete = true
	for _, name := range t.Columns {
		declared, typed := coltype.Parse(sheet.types[name])
		required := typed && !declared.Optional && (declared.Kind != coltype.String || len(others) > 0)
		if !required || name == versionHeader || slices.Contains(header, name) || len(sheet.order) == 0 {
			continue
		}

		complete = false
		problem := fmt.Sprintf("the header lacks the column %q; add it or make it optional", name)
		if len(others) > 0 {
			problem += ", or rename one of " + strings.Join(others, ", ")
		}
		if !slices.ContainsFunc(header, func(text string) bool { return resembles(text, name) }) {
			p.add(problem, place{row: 1, column: noCell})
		}
	}
	return complete
}

// addKeys reports the keys that cannot be read, and all cells of each key that is repeated.
func (p *problems) addKeys(sheet *table) {
	for at, last := 2, sheet.tab.Last(); at <= last; at++ {
		if _, readable := ecma.String(sheet.at(at, sheet.keyHeader)); !readable {
			p.add(problemFormula, sheet.placeOf(at, sheet.keyHeader))
		}
	}
	for _, row := range sheet.order {
		if first := sheet.rows[row.key]; first != row {
			p.add("the same key as "+sheet.placeOf(first.at, sheet.keyHeader).String(), sheet.placeOf(row.at, sheet.keyHeader))
		}
	}
}

// addCells reports the cells of a row that cannot be imported. It returns the row's fields, and whether
// all of them are valid.
func (p *problems) addCells(sheet *table, at int, headers []string) (fields Row, valid bool) {
	fields, valid = Row{}, true
	for _, name := range headers {
		v, problem := sheet.meant(at, name)
		fields[name] = v
		if _, present := sheet.columns[name]; !present {
			continue
		}
		if problem = cmp.Or(problem, typeProblem(sheet.types, name, v)); problem != "" {
			p.add(problem, sheet.placeOf(at, name))
			valid = false
		}
	}
	return fields, valid
}

// typeProblem returns why a value does not fit its column, or "".
func typeProblem(types map[string]string, name string, v any) string {
	if name == versionHeader {
		return versionProblem(v, len(types) > 0)
	}

	declared, typed := coltype.Parse(types[name])
	switch {
	case !typed || declared.Accepts(v):
		return ""
	case v == nil:
		return name + " is blank; fill it in, or make the column optional"
	}
	return name + " must be " + declared.Describe()
}

// versionProblem returns why v is no version, or "". A blank one becomes 1. Package tables, whose tables
// are typed, takes version 0 for a row that does not exist.
func versionProblem(v any, typed bool) string {
	version, isNumber := ecma.Finite(v)
	switch {
	case v == nil:
		return ""
	case !isNumber:
		return versionHeader + " is not a number"
	case typed && version <= 0:
		return versionHeader + " must be above 0"
	}
	return ""
}

func (t *table) placeOf(at int, header string) place {
	return place{row: at, column: t.columns[header]}
}
