// Package formula recognises the formulas that say whether a row of a sheet is a record: totals of other rows, and
// keys that change when their row moves. It evaluates none. Rows count from 1 and columns from 0.
package formula

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// The parts of formulas that this package recognises.
var (
	// fixedLink matches a link whose label is a literal, and captures the label.
	fixedLink = regexp.MustCompile(`(?is)^=\s*HYPERLINK\((?:.*[,;])?\s*(?:"((?:[^"]|"")*)"|(\d+))\s*\)\s*$`)
	// elsewhere matches texts, and references to other sheets.
	elsewhere = regexp.MustCompile(`"[^"]*"|(?:'[^']*'|[\pL\d_]+)![A-Z\d:]+`)
	// sheetPrefix matches the title of a sheet before a reference.
	sheetPrefix = regexp.MustCompile(`(?:'(?:[^']|'')*'|[\pL\d_]+)!`)
	// reference matches a cell or a range, and captures the column and the row of both corners.
	reference = regexp.MustCompile(`\b([A-Z]{1,3})(\d+)(?::([A-Z]{1,3})(\d*))?\b`)
	// aggregate matches a formula that has a sum or an average, or only counts or selects.
	// =MAX(A2:A4)+1 is not one: that is how people number their records.
	aggregate = regexp.MustCompile(`\b(?:SUM|SUBTOTAL|AVERAGE)[A-Z]*\(|^=(?:COUNT[A-Z]*|MIN|MAX|MEDIAN)\([^()]*\)$`)
	// onlyAggregate matches a formula that is a single call of a function that sums up.
	onlyAggregate = regexp.MustCompile(`^=(?:SUM|SUBTOTAL|AVERAGE|COUNT|MIN|MAX|MEDIAN)[A-Z]*\([^()]*\)$`)
	// tableReference matches a part of a named table, such as TABLE1[PRICE], and captures the name and the brackets.
	// The name may be in any script, and a formula inside the table may leave it out.
	tableReference = regexp.MustCompile(`([\w.[:^ascii:]]*)((?:\[(?:[^\[\]]|\[[^\]]*\])*\])+)`)
	// thisRow matches the brackets of a table reference that selects only the formula's own row.
	thisRow = regexp.MustCompile(`^\[@|\[#THISROW\]`)
	// sumOfCells matches a formula that only adds cells. One with an absolute reference is a series with a fixed step.
	sumOfCells = regexp.MustCompile(`(?i)^=[+\s]*[A-Z]+\d+(?:\s*\+\s*[A-Z]+\d+)+\s*$`)
	// growingSum matches a sum whose end is computed, as in =SUM(C2:OFFSET(C9,-1,0)), and captures its column.
	growingSum = regexp.MustCompile(`^=(?:SUM|SUBTOTAL|AVERAGE)\((?:\d+[,;])?(?:([A-Z]+)\d+:[A-Z]+\(|INDIRECT\("([A-Z]+)\d+:)`)
)

// linksTo reports whether a formula is a link that shows label wherever its row moves.
func linksTo(formula, label string) bool {
	match := fixedLink.FindStringSubmatch(formula)
	return match != nil && strings.ReplaceAll(match[1], `""`, `"`)+match[2] == label
}

// TotalsColumn reports whether the formula of a cell of sheet sums up other cells of its column by their addresses.
// A formula that also uses a value of its own row, such as a running balance, belongs to a record.
func TotalsColumn(entered, sheet string, row, column int) bool {
	ownColumn, ownRow := grid.Column(column), strconv.Itoa(row)

	formula := withoutSheet(bareFormula(entered), sheet)
	if match := growingSum.FindStringSubmatch(formula); match != nil {
		return match[1]+match[2] == ownColumn
	}

	formula = tableReference.ReplaceAllString(elsewhere.ReplaceAllString(formula, ""), "")
	if !aggregate.MatchString(formula) && !sumOfCells.MatchString(entered) {
		return false
	}

	cells := 0
	for _, match := range reference.FindAllStringSubmatch(formula, -1) {
		column, row, endColumn, endRow := match[1], match[2], match[3], match[4]
		switch {
		case row == ownRow || endRow == ownRow:
			return false
		case column == ownColumn && endColumn != "":
			cells += 2
		case column == ownColumn:
			cells++
		}
	}
	return cells > 1
}

// TotalsTable reports whether the formula of a cell sums up one of the named tables that include its column, which
// has that header. No record can sum up its own column, because that would be circular. A sum of other columns counts
// only if the formula does nothing else, and uses neither another table nor a cell of its own row.
//
// A reference without a table's name counts only for the cell's own column, and only if the formula uses nothing of its
// own row, because that short form is also usual in records.
func TotalsTable(entered string, tables []string, row int, header string) bool {
	formula := bareFormula(quotedText.ReplaceAllString(entered, ""))
	formula = sheetPrefix.ReplaceAllString(formula, "SHEET!") // A title may have brackets.
	uses := tableUsesOf(formula, tables, header)

	formula = elsewhere.ReplaceAllString(tableReference.ReplaceAllString(formula, ""), "")
	usesOwnRow := uses.ownRow || len(columnsOfRow(formula, row)) > 0
	if uses.ownColumn || uses.unqualifiedOwnColumn && !usesOwnRow {
		return aggregate.MatchString(formula)
	}
	return uses.ownTable && !uses.otherTable && !usesOwnRow && onlyAggregate.MatchString(formula)
}

// tableUses says what the table references of a formula refer to. The examples are for the column price of Table1.
type tableUses struct {
	ownTable             bool // Table1[count] or Table1[price]
	ownColumn            bool // Table1[price]
	unqualifiedOwnColumn bool // [price]
	ownRow               bool // [@count]
	otherTable           bool // Orders[price]
}

// tableUsesOf classifies the references of a bare formula, whose column has that header and is part of tables.
func tableUsesOf(formula string, tables []string, header string) (uses tableUses) {
	for _, match := range tableReference.FindAllStringSubmatch(formula, -1) {
		name, brackets := match[1], match[2]
		isOwnColumn := NamesColumn(brackets, header)

		switch {
		case thisRow.MatchString(brackets) && caseless(brackets) != columnReference(header): // A header may begin with @.
			uses.ownRow = true
		case name == "":
			uses.unqualifiedOwnColumn = uses.unqualifiedOwnColumn || isOwnColumn
		case slices.ContainsFunc(tables, func(table string) bool { return namesTable(name, table) }):
			uses.ownTable = true
			uses.ownColumn = uses.ownColumn || isOwnColumn
		default:
			uses.otherTable = true
		}
	}
	return uses
}

// namesTable reports whether a name in a formula is that of table. An underscore may stand for a space or a symbol.
func namesTable(name, table string) bool {
	return slices.EqualFunc([]rune(caseless(name)), []rune(caseless(table)), func(written, r rune) bool {
		return written == r || written == '_' && !unicode.IsLetter(r) && !unicode.IsNumber(r)
	})
}

// NamesColumn reports whether a formula uses the column with that header in a named table, as =SUM(Table1[price]) does.
func NamesColumn(formula, header string) bool {
	return strings.Contains(caseless(bareFormula(formula)), columnReference(header))
}

func columnReference(header string) string { return "[" + caseless(bareFormula(header)) + "]" }

// caseless returns the same text for all cases of a name. strings.EqualFold would miss the Turkish ı and İ.
func caseless(name string) string { return strings.ToLower(strings.ToUpper(name)) }

// withoutSheet removes the title of sheet from the references of a formula that is in upper case and has no spaces.
func withoutSheet(formula, sheet string) string {
	return sheetPrefix.ReplaceAllStringFunc(formula, func(prefix string) string {
		if title := bareFormula(prefix); title == bareFormula(sheet)+"!" || title == bareFormula(grid.Quote(sheet))+"!" {
			return ""
		}
		return prefix
	})
}

// bareFormula returns a formula in upper case, without spaces and without the marks of absolute references.
func bareFormula(formula string) string {
	return strings.ToUpper(strings.ReplaceAll(strings.Join(strings.Fields(formula), ""), "$", ""))
}
