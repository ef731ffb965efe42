package sheets

import (
	"math"
	"slices"
	"strings"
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

// addsUp reports whether a row has the total of a column in that column. columns are those of the table.
func (t *table) addsUp(row *tableRow, columns []string) bool {
	for header := range t.columns {
		formula := t.cell(row.at, header).Formula
		if formula == "" || header == t.keyHeader || !totalsColumn(formula, t.tab.Title, t.placeOf(row.at, header), header) {
			continue
		}

		inSummaryBox := !slices.Contains(columns, header) && t.looksLikeRecord(row, columns)
		sumsOtherTable := namesColumn(formula, header) && !t.isFooter(row, header)
		if labelsTotal(row.key) || !inSummaryBox && !sumsOtherTable {
			return true
		}
	}
	return false
}

// looksLikeRecord reports whether a row has a value besides its key in columns, or no row has one. A sum in one of
// people's own columns then only happens to be in that row.
func (t *table) looksLikeRecord(row *tableRow, columns []string) bool {
	hasValue := func(row *tableRow) bool {
		return slices.ContainsFunc(columns, func(name string) bool {
			return name != t.keyHeader && name != versionHeader && t.at(row.at, name) != nil
		})
	}
	return hasValue(row) || !slices.ContainsFunc(t.order, hasValue)
}

// isFooter reports whether a formula like =SUM(Table1[price]) may be about its own column. The formula does not say
// which sheet has the table. Nor does its position suffice, because a sync adds records below a footer.
func (t *table) isFooter(row *tableRow, header string) bool {
	formula := bareFormula(t.cell(row.at, header).Formula)
	switch {
	case conditional.MatchString(formula):
		return false // A footer has no condition.
	case t.equalsSumOfColumn(row, header):
		return true
	case namesColumn(t.cell(t.order[0].at, header).Formula, header):
		return false // Such formulas are the column's ordinary content.
	}
	return row == t.order[len(t.order)-1] || !strings.HasPrefix(formula, "=SUM(")
}

// equalsSumOfColumn reports whether a cell has the sum of the numbers above it, or of all others in its column.
func (t *table) equalsSumOfColumn(row *tableRow, header string) bool {
	const tolerance = 1e-9
	value, _ := t.at(row.at, header).(float64)

	var above, below float64
	for _, other := range t.order {
		number, _ := t.at(other.at, header).(float64)
		if other.at < row.at {
			above += number
		} else if other.at > row.at {
			below += number
		}
	}

	equals := func(sum float64) bool { return math.Abs(sum-value) < tolerance*math.Abs(value) }
	return equals(above) || equals(above+below)
}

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
	return !movesWithRow(t.tab, t.placeOf(row.at, t.keyHeader))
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
