package csvfile

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/coltype"
	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/serial"
)

// constraint is what the application's field requires of a column: an int takes no fraction, and a
// number, bool or time takes no blank unless it is optional.
type constraint struct {
	name              string
	integer, required bool
	declared          coltype.Type
}

// newConstraint takes a column's constraint from its declared type, or else infers it from the stored
// rows. It omits what the options lift.
func newConstraint(f *File, name string, stored []sheets.Row) constraint {
	c := constraint{
		name:     name,
		integer:  f.opts.Types[name] == "",
		required: name != f.Columns[f.Key] && !slices.Contains(f.opts.AllowBlank, name), // No flag allows a blank key.
	}
	if t, ok := coltype.Parse(f.opts.Declared[name]); ok {
		return constraint{name: name, declared: t, required: c.required && !t.Optional && t.Kind != coltype.String}
	}
	hasValues := false
	for _, row := range stored {
		cell := row[name]
		hasValues = hasValues || cell != nil
		c.integer = c.integer && (cell == nil || isInteger(cell))
		c.required = c.required && cell != nil && typeOf(cell) != Text
	}
	if !hasValues {
		return constraint{}
	}
	return c
}

func isInteger(cell any) bool {
	f, ok := cell.(float64)
	return ok && f == math.Trunc(f) && math.Abs(f) <= ecma.MaxSafeInteger
}

func (c constraint) check(cell any) error {
	switch {
	case cell == nil && c.required:
		return fmt.Errorf("the value is missing, but the column requires one; to store a blank, set -allow-blank %q", c.name)
	case cell != nil && c.integer && !isInteger(cell):
		return fmt.Errorf("the column holds only integers below 2^53; to store other numbers, set -type %q", c.name+"=number")
	}
	return checkDeclared(c.declared, cell)
}

// checkDeclared returns an error if a field of type t could not hold a cell. No option lifts it.
func checkDeclared(t coltype.Type, cell any) error {
	number, isNumber := cell.(float64)
	inRange := isNumber && t.Min <= number && number <= t.Max
	switch {
	case cell == nil:
	case t.Kind == coltype.Integer && (!inRange || !isInteger(cell)):
		return fmt.Errorf("the column is declared to hold integers from %.0f to %.0f", t.Min, t.Max)
	case t.Kind == coltype.Float && !inRange:
		return fmt.Errorf("the column is declared to hold numbers from %g to %g", t.Min, t.Max)
	case t.Kind == coltype.Bool && typeOf(cell) != Bool:
		return errors.New("the column is declared to hold true or false")
	case t.Kind == coltype.Time && !isDate(cell):
		return errors.New("the column is declared to hold dates")
	}
	return nil
}

func isDate(cell any) (ok bool) {
	if days, isNumber := cell.(float64); isNumber {
		_, ok = serial.Time(days)
	} else {
		_, ok = serial.Parse(Format(cell))
	}
	return ok
}

// CheckInsert returns an error if a new row needs a column that the file lacks.
func (p *Parser) CheckInsert(r Record) error {
	for _, c := range p.omitted {
		if err := c.check(nil); err != nil {
			return fmt.Errorf("line %d is a new row, and the file lacks column %q: %w", r.Line, c.name, err)
		}
	}
	return nil
}
