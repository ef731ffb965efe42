package sheets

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
	// absoluteInput matches a cell or a range whose rows are all absolute.
	absoluteInput = regexp.MustCompile(`\b[A-Z]{1,3}\$\d+(?::\$?[A-Z]{1,3}\$\d+)?`)
)

// movesWithRow reports whether a cell keeps its value when its row moves. That holds for a plain value, for a link with
// a literal label, and for a formula that is computed from such cells of its own row.
func movesWithRow(tab *grid.Tab, start place) bool {
	columns := []int{start.column} // It grows by the inputs of each formula.
	for i := 0; i < len(columns); i++ {
		cell := tab.Cell(start.row, columns[i])
		if cell.Spilled {
			return false
		}

		label, _ := ecma.String(tab.At(start.row, columns[i]))
		if cell.Formula == "" || linksTo(cell.Formula, label) {
			continue
		}

		inputs, movable := inputsInRow(cell.Formula, start.row)
		if !movable {
			return false
		}
		for _, input := range inputs {
			if !slices.Contains(columns, input) {
				columns = append(columns, input)
			}
		}
	}
	return true
}

// inputsInRow returns the columns of its own row that a formula uses. movable means that the result is a literal text,
// or is computed from those cells and from inputs that are the same for every row.
func inputsInRow(entered string, row int) (columns []int, movable bool) {
	formula := strings.ToUpper(strings.Join(strings.Fields(quotedText.ReplaceAllString(entered, "")), ""))
	if formula == "=" {
		return nil, true
	}

	findsPosition := matchCall.MatchString(formula) && !strings.Contains(formula, "INDEX(") // With INDEX it is a lookup.
	if findsPosition || unsteadyCall.MatchString(formula) {
		return nil, false
	}

	formula = otherSheetInput.ReplaceAllString(formula, "")
	formula = bareFormula(absoluteInput.ReplaceAllString(formula, ""))
	if strings.ContainsAny(reference.ReplaceAllString(formula, ""), ":[!") {
		return nil, false // It uses a whole column, a range that grows, or the same row of another sheet.
	}

	ownRow := strconv.Itoa(row)
	for _, match := range reference.FindAllStringSubmatch(formula, -1) {
		firstColumn, firstRow, lastColumn, lastRow := match[1], match[2], match[3], match[4]
		if lastColumn == "" {
			lastColumn, lastRow = firstColumn, firstRow
		}
		if firstRow != ownRow || lastRow != ownRow {
			return nil, false
		}

		for column := columnIndex(firstColumn); column <= columnIndex(lastColumn); column++ {
			columns = append(columns, column)
		}
	}
	return columns, len(columns) > 0
}

// columnIndex is the inverse of [grid.Column].
func columnIndex(letters string) int {
	number := 0
	for _, letter := range letters {
		number = 26*number + int(letter-'A') + 1
	}
	return number - 1
}
