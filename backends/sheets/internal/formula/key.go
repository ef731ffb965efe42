package formula

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// The parts of a formula that tell whether its result stays the same when its row moves.
var (
	// quotedText matches a text literal.
	quotedText = regexp.MustCompile(`"[^"]*"`)
	// unsteadyCall matches the functions that number rows, or depend on a position, the time or chance.
	unsteadyCall = regexp.MustCompile(`\b(?:ROWS?|CELL|ADDRESS|OFFSET|INDIRECT|SEQUENCE|NOW|TODAY|(?:COUNT|RANK|RAND)[A-Z.]*)\(`)
	// matchCall matches the functions that return the position of a value in a range.
	matchCall = regexp.MustCompile(`\bX?MATCH\(`)
	// otherSheetInput matches a range or an absolute cell of another sheet, such as a lookup table or a setting.
	otherSheetInput = regexp.MustCompile(`(?:'[^']*'|[\pL\d_]+)!(?:[$A-Z\d]+:[$A-Z\d]+|\$?[A-Z]+\$\d+)`)
	// fixedRow matches the absolute row of a reference.
	fixedRow = regexp.MustCompile(`\$\d`)
)

// MovesWithRow reports whether a cell keeps its value when its row moves. That holds for a plain value, for a link with
// a literal label, and for a formula that is computed from such cells of its own row.
func MovesWithRow(tab *grid.Tab, row, column int) bool {
	_, movable := trace(tab, row, column)
	return movable
}

// SourcesInRow returns the columns of its own row from which a cell is computed, directly or through other formulas.
func SourcesInRow(tab *grid.Tab, row, column int) []int {
	columns, _ := trace(tab, row, column)
	return columns[1:]
}

// trace follows the formulas of a row from a cell. It returns the column of that cell, then those of its sources, and
// whether all of them keep their values when the row moves.
func trace(tab *grid.Tab, row, column int) (columns []int, movable bool) {
	columns, movable = []int{column}, true
	for i := 0; i < len(columns); i++ { // columns grows by the inputs of each formula.
		cell := tab.Cell(row, columns[i])
		movable = movable && !cell.Spilled

		label, _ := ecma.String(tab.At(row, columns[i]))
		if cell.Formula == "" || linksTo(cell.Formula, label) {
			continue
		}

		inputs, steady := inputsInRow(cell.Formula, tab.Title, row)
		movable = movable && steady
		for _, input := range inputs {
			if !slices.Contains(columns, input) {
				columns = append(columns, input)
			}
		}
	}
	return columns, movable
}

// inputsInRow returns the columns of its own row that a formula in sheet uses. movable means that the result is a
// literal text, or is computed from those cells and from inputs in other sheets that are the same for every row.
func inputsInRow(entered, sheet string, row int) (columns []int, movable bool) {
	formula := strings.ToUpper(strings.Join(strings.Fields(quotedText.ReplaceAllString(entered, "")), ""))
	if formula == "=" {
		return nil, true
	}

	formula = otherSheetInput.ReplaceAllString(withoutSheet(formula, sheet), "")
	columns = columnsOfRow(elsewhere.ReplaceAllString(bareFormula(formula), ""), row)
	return columns, len(columns) > 0 && !dependsOnPosition(formula) && !usesOtherRows(formula, row)
}

// dependsOnPosition reports whether a formula calls a function whose result depends on a position, the time or chance.
func dependsOnPosition(formula string) bool {
	findsPosition := matchCall.MatchString(formula) && !strings.Contains(formula, "INDEX(") // With INDEX it is a lookup.
	return findsPosition || unsteadyCall.MatchString(formula)
}

// usesOtherRows reports whether a formula uses cells that do not move with its row. A fixed cell such as $K$1 is one,
// because a sort or a deletion can put another value there.
func usesOtherRows(formula string, row int) bool {
	if fixedRow.MatchString(formula) {
		return true
	}

	formula = bareFormula(formula)
	if strings.ContainsAny(reference.ReplaceAllString(formula, ""), ":[!") {
		return true // It uses a whole column, a named table, or the same row of another sheet.
	}

	isElsewhere := func(cells string) bool { return len(columnsOfRow(cells, row)) == 0 }
	return slices.ContainsFunc(reference.FindAllString(formula, -1), isElsewhere)
}

// columnsOfRow returns the columns of the cells and ranges in a bare formula that lie entirely in a row.
func columnsOfRow(formula string, row int) (columns []int) {
	ownRow := strconv.Itoa(row)
	for _, match := range reference.FindAllStringSubmatch(formula, -1) {
		firstColumn, firstRow, lastColumn, lastRow := match[1], match[2], match[3], match[4]
		if lastColumn == "" {
			lastColumn, lastRow = firstColumn, firstRow
		}
		if firstRow != ownRow || lastRow != ownRow {
			continue
		}

		for column := columnIndex(firstColumn); column <= columnIndex(lastColumn); column++ {
			columns = append(columns, column)
		}
	}
	return columns
}

// columnIndex is the inverse of [grid.Column].
func columnIndex(letters string) int {
	number := 0
	for _, letter := range letters {
		number = 26*number + int(letter-'A') + 1
	}
	return number - 1
}
