package sheets

import (
	"regexp"
	"slices"
	"strings"

	"github.com/goferry/goferry/backends/sheets/internal/formula"
)

// Why a row of a visible sheet cannot be a record, although it has a key.
const (
	problemComputedKey = "the key comes from a formula, and may change when rows move; paste the keys as values"
	problemTotal       = "the row adds up other rows; clear its key to keep it out of the table, or paste it as values if it is a record"
	problemHeaderCopy  = "the row repeats the header; clear its key to keep it out of the table"
)

// recordProblem returns why a row of a visible sheet with the given columns cannot be a record, or "".
func (t *table) recordProblem(row *tableRow, columns []string) string {
	switch {
	case t.addsUp(row, columns):
		return problemTotal
	case t.repeatsHeader(row, columns):
		return problemHeaderCopy
	case t.hasComputedKey(row):
		return problemComputedKey
	}
	return ""
}

// addsUp reports whether a row is a total of other rows. columns are those of the table.
func (t *table) addsUp(row *tableRow, columns []string) bool {
	for header, column := range t.columns {
		entered := t.cell(row.at, header).Formula
		if entered == "" || header == t.keyHeader {
			continue
		}

		isTotal := formula.TotalsColumn(entered, t.tab.Title, row.at, column) ||
			formula.TotalsTable(entered, t.tab.TablesOver(column), row.at, header)
		if (isTotal || formula.NamesColumn(entered, header)) && t.hasTotalLabel(row, columns) {
			return true
		}
		if isTotal && (slices.Contains(columns, header) || !t.isBesideSummary(row, column, columns)) {
			return true
		}
	}
	return false
}

// isBesideSummary reports whether a row is a record, so that a sum in one of people's own columns only happens to be
// in that row. A record has a value besides its key in columns, unless no row has one.
//
// An unticked checkbox is no such value, because people fill checkboxes down through their subtotals. It suffices only
// if the sum has a label of its own on its left.
func (t *table) isBesideSummary(row *tableRow, sumColumn int, columns []string) bool {
	values := t.valuesOf(row, columns)
	if len(values) == 0 {
		return !slices.ContainsFunc(t.order, func(other *tableRow) bool { return len(t.valuesOf(other, columns)) > 0 })
	}
	if slices.ContainsFunc(values, func(v any) bool { return v != false }) {
		return true
	}

	_, textOnLeft := t.tab.At(row.at, sumColumn-1).(string)
	return textOnLeft && sumColumn-1 != t.columns[t.keyHeader]
}

// valuesOf returns the cells of a row in columns that are not blank, without its key and its version.
func (t *table) valuesOf(row *tableRow, columns []string) (values []any) {
	for _, name := range columns {
		if v := t.at(row.at, name); v != nil && name != t.keyHeader && name != versionHeader {
			values = append(values, v)
		}
	}
	return values
}

// hasTotalLabel reports whether the key of a row calls it a total, or one of its cells in columns a subtotal.
func (t *table) hasTotalLabel(row *tableRow, columns []string) bool {
	return labelsTotal(row.key) || slices.ContainsFunc(columns, func(name string) bool {
		text, _ := t.at(row.at, name).(string)
		return subtotalLabel.MatchString(text)
	})
}

// subtotalLabel matches a text that begins or ends with the usual label of a subtotal.
var subtotalLabel = regexp.MustCompile(`(?i)^\s*sub[- ]?totals?\b|\bsub[- ]?totals?:?\s*$`)

// labelsTotal reports whether a key is the usual label of a total.
func labelsTotal(key string) bool {
	label := strings.TrimSuffix(strings.TrimSpace(key), ":")
	return resembles(label, "total") || resembles(label, "totals") || resembles(label, "grand total")
}

// repeatsHeader reports whether a row has the header of the key column and of another of columns.
func (t *table) repeatsHeader(row *tableRow, columns []string) bool {
	return row.key == t.keyHeader && slices.ContainsFunc(columns, func(name string) bool {
		return name != t.keyHeader && t.at(row.at, name) == name
	})
}

// hasComputedKey reports whether the key of a row is the result of a formula, a pivot table or a query, and may
// change when the row moves.
func (t *table) hasComputedKey(row *tableRow) bool {
	return !formula.MovesWithRow(t.tab, row.at, t.columns[t.keyHeader])
}

// keySources returns the columns of a row from which its key is computed.
func (t *table) keySources(row *tableRow) []int {
	return formula.SourcesInRow(t.tab, row.at, t.columns[t.keyHeader])
}

// underMergedKey returns the rows that have values in columns, and whose key cell is merged with that of
// a row above. People see a key there, but the API reports a blank.
func (t *table) underMergedKey(row *tableRow, columns []string) []int {
	var rows []int
	last := t.tab.MergedThrough(row.at, t.columns[t.keyHeader])
	for at := row.at + 1; at <= last; at++ {
		if slices.ContainsFunc(columns, func(name string) bool { return t.at(at, name) != nil }) {
			rows = append(rows, at)
		}
	}
	return rows
}

// addMergedKeys reports the rows that an import would miss because their keys are merged.
func (p *problems) addMergedKeys(sheet *table, columns []string) {
	for _, row := range sheet.order {
		for _, at := range sheet.underMergedKey(row, columns) {
			p.add("the key is part of a merged cell; give the row a key of its own", sheet.placeOf(at, sheet.keyHeader))
		}
	}
}
