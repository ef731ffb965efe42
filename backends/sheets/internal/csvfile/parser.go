package csvfile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf16"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/coltype"
	"github.com/goferry/goferry/backends/sheets/internal/serial"
)

// Type is the type of a column's values. The zero Type is that of a column without values.
type Type string

// The types that can be asked for.
const (
	Text   Type = "text"
	Number Type = "number"
	Bool   Type = "bool"
	Date   Type = "date"

	mixed Type = "mixed"
)

const maxCell = 50_000

var typeOfKind = map[coltype.Kind]Type{
	coltype.String: Text, coltype.Bool: Bool, coltype.Time: Date, coltype.Integer: Number, coltype.Float: Number,
}

func typeOf(cell any) Type {
	switch cell := cell.(type) {
	case float64:
		return Number
	case bool:
		return Bool
	case string:
		if _, err := time.Parse(time.RFC3339, cell); err == nil {
			return Date
		}
		return Text
	}
	return ""
}

// and returns the type of a column with values of both types.
func (t Type) and(other Type) Type {
	switch {
	case t == "" || other == "" || t == other:
		return cmp.Or(t, other)
	case t == Text && other == Date, t == Date && other == Text:
		return Text
	}
	return mixed
}

// Options resolve what a file leaves ambiguous.
type Options struct {
	// Declared is [sheets.Table].Types.
	Declared map[string]string
	// Types overrides the types of columns, by their names in the table.
	Types map[string]Type
	// AllowBlank names the columns that take blanks even if every stored row has a value.
	AllowBlank []string
	// Decimal is "point", "comma", or "" to accept only numbers whose meaning is clear.
	Decimal string
	// Dates is "day-first", "month-first", or "" to accept only dates whose order is clear.
	Dates string
	// Missing is what the file has for missing values, such as NA. None of them is "".
	Missing []string
	// QuotedMissing is what one of Missing is if it has quotes: "blank", "text", or "" for text unless every field has quotes.
	QuotedMissing string
	// OneHeader accepts rows that resemble the header, unless they name all its columns.
	OneHeader bool
	// Trim removes the spaces around every value.
	Trim bool
	// SkipUnknown ignores the columns that the table lacks, and those without a header before the last that has one.
	SkipUnknown bool
}

// Parser converts the fields of a file to cells.
type Parser struct {
	file    *File
	columns []column
	omitted []constraint // of the columns that the file lacks
	decimal string
	// Whether some number of the file can only be read with a decimal point, or only with a comma.
	sawPoint, sawComma bool
	quotesMarkText     bool
	quotesEveryField   bool // false if the options name no missing values
}

// column has a column's type according to the options, the program, the stored rows and the file.
type column struct {
	asked, declared, stored, guessed Type
	constraint                       constraint
}

// NewParser finds the types of the columns from the rows that the table has, and from the file.
func NewParser(f *File, stored []sheets.Row) (*Parser, error) {
	p := &Parser{file: f, columns: make([]column, len(f.Columns)), decimal: f.opts.Decimal, quotesMarkText: f.quotesMarkText()}
	p.quotesEveryField = len(f.opts.Missing) > 0 && f.quotesEveryField()
	for i, name := range f.Columns {
		c := &p.columns[i]
		c.asked, c.constraint = f.opts.Types[name], newConstraint(f, name, stored)
		c.declared = typeOfKind[c.constraint.declared.Kind]
		for _, row := range stored {
			c.stored = c.stored.and(typeOf(row[name]))
		}
	}
	for _, name := range f.table {
		if !slices.Contains(f.Columns, name) {
			p.omitted = append(p.omitted, newConstraint(f, name, stored))
		}
	}
	p.columns[f.Key].guessed = mixed // A guess must not merge the keys 1.1 and 1.10.
	for r, err := range f.Records() {
		if err != nil {
			return nil, err
		}
		for i := range r.Fields {
			if c, field := &p.columns[i], p.field(r, i); field != "" && c.guessed != mixed {
				c.guessed = c.guessed.and(guess(field))
			}
		}
	}
	for r := range f.Records() {
		p.noteSeparators(r)
	}
	return p, nil
}

func (p *Parser) noteSeparators(r Record) {
	for i, c := range p.columns {
		if cmp.Or(c.asked, c.declared, c.stored, c.guessed) == Number && p.file.Columns[i] != "" {
			_, byPoint := point.parse(plainAmount(r.Fields[i]))
			_, byComma := comma.parse(plainAmount(r.Fields[i]))
			p.sawPoint, p.sawComma = p.sawPoint || byPoint && !byComma, p.sawComma || byComma && !byPoint
		}
	}
}

// field returns field i of a record, escaped if its quotes mark it as text.
func (p *Parser) field(r Record, i int) string {
	if p.quotesMarkText && slices.Contains(r.quoted, i) {
		return escape(r.Fields[i], true)
	}
	return r.Fields[i]
}

// Cell returns field i of a record as the cell that replaces old.
func (p *Parser) Cell(r Record, i int, old any) (any, error) {
	c := p.columns[i]
	cell, err := p.cell(c, p.field(r, i), old)
	switch {
	case p.file.hasQuotedMark(r, i) && (err != nil || p.quotesEveryField):
		err = errQuotedMark
	case err == nil && cell != nil && cell == old: // Nothing is written.
	case p.file.MayBeMissing(r, i) && (err != nil || c.asked == "" && p.file.quotesHeader()):
		err = missingError(r.Fields[i], p.file.Columns[i], err == nil)
	case err == nil:
		err = cmp.Or(storable(r.Fields[i]), c.constraint.check(cell))
	case plainAmount(r.Fields[i]) != r.Fields[i] && c.asked == "" && cmp.Or(c.declared, c.stored) == Number:
		err = fmt.Errorf("%w; to drop currency signs and read parentheses as a minus, set -type %q", err, p.file.Columns[i]+"=number")
	case c.declared == "":
		err = fmt.Errorf("%w; to store it as text, set -type %q", err, p.file.Columns[i]+"=text")
	}
	if err != nil {
		return nil, fmt.Errorf("line %d, column %q: %w", r.Line, p.file.Columns[i], err)
	}
	return cell, nil
}

func storable(field string) error {
	switch text, _ := unescape(field); {
	case len(text) > maxCell && len(utf16.Encode([]rune(text))) > maxCell:
		return fmt.Errorf("the value is longer than the %d characters that a cell holds", maxCell)
	case strings.ContainsAny(text, "\x00\x1f"):
		return errors.New("the value has a control character that a cell cannot hold")
	}
	return nil
}

func (p *Parser) cell(c column, field string, old any) (any, error) {
	text, escaped := unescape(field)
	switch {
	case text == "":
		return nil, nil
	case c.asked != "":
		return p.as(c.asked, c, text)
	case text == Format(old) && p.decimal != "comma", field == old && field[0] == '=':
		return old, nil
	case c.declared == Date && typeOf(literal(text)) == Number && !looksLikeDate(text):
		if c.stored != Number && c.stored != mixed { // It may be a year, or a Unix time.
			return nil, fmt.Errorf("the value is a number, not a date; if it is the number of a date cell, set -type %q", c.constraint.name+"=number")
		}
		return literal(text), nil
	case c.declared != "":
		return p.as(c.declared, c, text)
	case c.stored != "" && c.stored != mixed:
		return p.as(c.stored, c, text)
	case escaped, guess(text) == Text:
		return text, nil
	case c.guessed != mixed, guess(text) == typeOf(old):
		return p.as(guess(text), c, text)
	case typeOf(literal(text)) == Number: // Even 1.234 may be ambiguous.
		return p.number(text)
	}
	return literal(text), nil
}

func (p *Parser) as(t Type, c column, text string) (any, error) {
	switch trimmed := strings.TrimSpace(text); {
	case t == Text:
		return text, nil
	case trimmed == "":
		return nil, nil
	case t == Number && c.asked == Number:
		return p.number(plainAmount(trimmed))
	case t == Number:
		return p.number(trimmed)
	case t == Bool:
		return parseBool(trimmed)
	default:
		return parseDate(trimmed, p.file.opts.Dates, c.stored == Number)
	}
}

func (p *Parser) number(text string) (float64, error) {
	a, byPoint := point.parse(text)
	b, byComma := comma.parse(text)
	byPoint, byComma = byPoint && p.decimal != "comma", byComma && p.decimal != "point"
	commaSeparated, hasComma := p.file.body.delimiter[0] == ',', strings.Contains(text, ",")
	switch {
	case !byPoint && !byComma:
		if looksLikeDate(text) {
			return 0, errors.New("the column holds numbers; if they are date cells, set -type COLUMN=date")
		}
		return 0, errors.New("the value is not a number, has leading zeros, or has more digits than a cell keeps")
	case byPoint && (!byComma || a == b), byPoint && !hasComma && !p.sawComma && (commaSeparated || p.sawPoint):
		return a, nil
	case !byPoint && (p.decimal != "" || hasComma && !commaSeparated):
		return b, nil
	}
	return 0, errors.New("the decimal separator is ambiguous: set -decimal point or -decimal comma")
}

func parseBool(text string) (bool, error) {
	switch strings.ToLower(text) {
	case "true", "t", "yes", "y", "1":
		return true, nil
	case "false", "f", "no", "n", "0":
		return false, nil
	}
	return false, errors.New("the value is neither true nor false")
}

// KeptAsText returns what field i of a record looks like, Number or Date, if it is stored as text only
// because nothing says what type its column has. Otherwise it returns "".
func (p *Parser) KeptAsText(r Record, i int, cell any) Type {
	c := p.columns[i]
	text, isText := cell.(string)
	if !isText || i == p.file.Key || cmp.Or(c.asked, c.declared, c.stored) != "" || text != p.field(r, i) {
		return ""
	}
	if looksLikeAmount(text) {
		return Number
	}
	if _, readable := serial.Parse(text); !readable && looksLikeDate(text) {
		return Date
	}
	return ""
}
