package sheets

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// The parts of formulas that this package recognises. It evaluates none.
var (
	// fixedLink matches a link whose label is a literal, and captures the label.
	fixedLink = regexp.MustCompile(`(?is)^=\s*HYPERLINK\((?:.*[,;])?\s*(?:"((?:[^"]|"")*)"|(\d+))\s*\)\s*$`)
	// elsewhere matches texts, and references to other sheets.
	elsewhere = regexp.MustCompile(`"[^"]*"|(?:'[^']*'|[\pL\d_]+)![A-Z\d:]+`)
	// reference matches a cell or a range, and captures the column and the row of both corners.
	reference = regexp.MustCompile(`\b([A-Z]{1,3})(\d+)(?::([A-Z]{1,3})(\d*))?\b`)
	// aggregate matches a formula that has a sum or an average, or only counts or selects.
	// =MAX(A2:A4)+1 is not one: that is how people number their records.
	aggregate = regexp.MustCompile(`\b(?:SUM|SUBTOTAL|AVERAGE)[A-Z]*\(|^=(?:COUNT[A-Z]*|MIN|MAX|MEDIAN)\([^()]*\)$`)
	// conditional matches a formula that aggregates only some rows.
	conditional = regexp.MustCompile(`\b(?:SUM|AVERAGE|COUNT)IFS?\(`)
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

// totalsColumn reports whether the formula of a cell of sheet sums up other cells of its column, which has
// that header. A formula that also uses a value of its own row, such as a running balance, belongs to a record.
func totalsColumn(entered, sheet string, cell place, header string) bool {
	ownColumn, ownRow := grid.Column(cell.column), strconv.Itoa(cell.row)

	ownSheet := strings.NewReplacer("("+bareFormula(sheet)+"!", "(", bareFormula(grid.Quote(sheet))+"!", "")
	formula := ownSheet.Replace(bareFormula(entered))
	if match := growingSum.FindStringSubmatch(formula); match != nil {
		return match[1]+match[2] == ownColumn
	}

	formula = elsewhere.ReplaceAllString(formula, "")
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
	return cells > 1 || namesColumn(formula, header)
}

// namesColumn reports whether a formula uses the column with that header in a named table, as =SUM(Table1[price]) does.
func namesColumn(formula, header string) bool {
	return strings.Contains(bareFormula(formula), "["+bareFormula(header)+"]")
}

// bareFormula returns a formula in upper case, without spaces and without the marks of absolute references.
func bareFormula(formula string) string {
	return strings.ToUpper(strings.ReplaceAll(strings.Join(strings.Fields(formula), ""), "$", ""))
}
