package sheets

import (
	"fmt"
	"math"
	"regexp"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/coltype"
	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/backends/sheets/internal/serial"
)

const problemFormula = "a formula has an error"

// problemDate follows the header of a column.
const problemDate = " is a date or a time, but must be a number; format the cell as a number and enter it again"

// problemPointedTime follows problemDate if the time may have been typed as a decimal number.
const problemPointedTime = ", or format it with a colon if it is a duration"

// pointedTime matches a time that is displayed with a point between hours and minutes, and without a colon.
var pointedTime = regexp.MustCompile(`^[^:]*\d\.\d\d[^:]*$`)

// dateProblem returns the problem of a cell for which [isDateForNumber] holds.
func dateProblem(cell grid.Cell, header string) string {
	if isPointedTime(cell) {
		return header + problemDate + problemPointedTime
	}
	return header + problemDate
}

// isPointedTime reports whether a cell is displayed like 12.50 but holds a time. In Swedish and some other locales, that
// is what becomes of a price that is typed with a point, and it happens to every cell of the column alike.
func isPointedTime(cell grid.Cell) bool {
	return cell.Unit == grid.Clock && pointedTime.MatchString(cell.Text)
}

// isDateForNumber reports whether a column of numbers has a date or a time. In some locales the sheet
// takes a typed 3.5 for the third of May, and the value of the cell is then a number of days.
func isDateForNumber(cell grid.Cell, declared coltype.Type) bool {
	isNumber := declared.Kind == coltype.Integer || declared.Kind == coltype.Float
	return isNumber && (cell.Unit == grid.Date || cell.Unit == grid.Clock)
}

// isDeliberate reports whether a date or a time in a number column is no slip of the keyboard. Adoption takes only
// durations. A table that relies on dates from formulas must keep working once it is set up.
func (t *table) isDeliberate(cell grid.Cell, header string) bool {
	return t.isDuration(cell, header) || isComputed(cell) && !t.adopting
}

func isComputed(cell grid.Cell) bool { return cell.Formula != "" || cell.Spilled }

// isDuration reports whether a cell of a number column is meant as a duration or a time of day, as in a timesheet.
func (t *table) isDuration(cell grid.Cell, header string) bool {
	if cell.Unit != grid.Clock {
		return false
	}

	if t.durations == nil {
		t.durations = map[string]bool{}
		for name := range t.columns {
			t.durations[name] = t.holdsDurations(name)
		}
	}
	return isComputed(cell) || t.durations[header] && !isPointedTime(cell)
}

// holdsDurations reports whether a column of a visible sheet is one of durations or times. In a column of other
// numbers, such as 8 hours, a typed 7:30 must not be read as 0.3125.
//
// A number below 1 is no evidence against durations, because that is how one looks in a cell that lacks the format.
// The rows that the program adds may all lack it. A larger one is tolerated only as the single exception. A majority
// would prove nothing, because new rows inherit the format that a rejected time has left in its cell.
func (t *table) holdsDurations(header string) bool {
	durations, fractions, others := 0, 0, 0
	for _, row := range t.order {
		number, isNumber := t.at(row.at, header).(float64)
		switch {
		case !isNumber:
		case t.cell(row.at, header).Unit == grid.Clock:
			durations++
		case math.Abs(number) < 1:
			fractions++
		default:
			others++
		}
	}

	if others > 0 {
		return others+fractions == 1 && durations > 2
	}
	isSingleSlip := durations == 1 && fractions > 1
	return !isSingleSlip
}

func (t *table) cell(at int, header string) grid.Cell {
	if c, ok := t.columns[header]; ok {
		return t.tab.Cell(at, c)
	}
	return grid.Cell{}
}

// meant returns the value that a cell of a visible sheet stands for in its column's declared type, and
// why it cannot be imported, if so. The problem does not quote the cell.
func (t *table) meant(at int, header string) (v any, problem string) {
	c, present := t.columns[header]
	switch v := t.at(at, header).(type) {
	case nil:
		if present && t.tab.Covered(at, c) {
			return nil, header + " is part of a merged cell"
		}
	case grid.ErrorValue:
		return v, problemFormula
	case float64:
		return t.meantByNumber(v, header, t.cell(at, header))
	}
	return t.at(at, header), ""
}

// meantByNumber undoes the sheet's conversion of what people type, such as 15% or a date, to a number.
func (t *table) meantByNumber(number float64, header string, cell grid.Cell) (v any, problem string) {
	declared, _ := coltype.Parse(t.types[header])
	switch {
	case declared.Kind == coltype.String && cell.Text != "" && cell.Text != ecma.Number(number):
		if header == t.keyHeader { // Rows are found by the values of their keys, also by earlier releases.
			return number, header + " is a formatted number; format the column as plain text and enter it again"
		}
		return cell.Text, ""
	case isDateForNumber(cell, declared) && !t.isDeliberate(cell, header):
		return number, dateProblem(cell, header)
	case declared.Kind != coltype.Time || header == t.keyHeader:
		return number, ""
	case cell.Unit == grid.Amount,
		cell.Unit != grid.Date && !(t.adopting && number > 9999): // A script may have written day numbers, but 2026 is a year.
		problem = header + " must be a date"
	}
	zone, err := serial.Zone(t.tab.Zone)
	if err != nil {
		return number, fmt.Sprintf("the program does not know the time zone %q; it needs time/tzdata", t.tab.Zone)
	}
	// In a table, a date cell is in UTC, so only text can hold another offset.
	if local, ok := serial.TimeIn(number, zone); ok {
		if _, offset := local.Zone(); offset != 0 {
			return local.Format(time.RFC3339Nano), problem
		}
	}
	return number, problem
}

// displays reports whether a cell of a visible sheet holds v, or stands for it.
func (t *table) displays(at int, header string, v any) bool {
	if t.at(at, header) == v {
		return true
	}
	meant, _ := t.meant(at, header)
	return meant == v
}

// fieldsAt returns what the cells of a row stand for, and the problem of the first that has one.
func (t *table) fieldsAt(at int, headers []string) (fields Row, problem string) {
	fields = Row{}
	for _, name := range headers {
		if fields[name], problem = t.meant(at, name); problem != "" {
			break
		}
	}
	return fields, problem
}

// typed returns a cell as the person entered it.
func (t *table) typed(at int, header string) string {
	switch cell, v := t.cell(at, header), t.at(at, header); {
	case cell.Formula != "":
		return cell.Formula
	case cell.Text != "":
		return cell.Text
	case v == nil:
		return "(blank)"
	default:
		if text, ok := ecma.String(v); ok {
			return text
		}
		return fmt.Sprint(v)
	}
}
