package csvfile

import (
	"fmt"
	"math"
	"slices"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/ecma"
)

// constraint is what holds for all stored values of a column. The application's field may depend on
// it: an int takes no fraction, and a number, bool or time takes no blank unless it is optional.
type constraint struct {
	name              string
	integer, required bool
}

// newConstraint infers a column's constraint from the stored rows, except what the options lift.
func newConstraint(f *File, name string, stored []sheets.Row) constraint {
	c := constraint{
		name:     name,
		integer:  f.opts.Types[name] == "",
		required: name != f.Columns[f.Key] && !slices.Contains(f.opts.AllowBlank, name), // No flag allows a blank key.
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
		return fmt.Errorf("the value is missing, but every stored row has one; to store a blank, set -allow-blank %q", c.name)
	case cell != nil && c.integer && !isInteger(cell):
		return fmt.Errorf("the column holds only integers below 2^53; to store other numbers, set -type %q", c.name+"=number")
	}
	return nil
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
