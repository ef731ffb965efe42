// Package coltype defines the column types that a table can declare, and how they are written.
package coltype

import (
	"fmt"
	"math"
	"strings"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/serial"
)

// Kind is a class of types. The zero Kind is that of a column without a declared type.
type Kind int

// The kinds of declared types.
const (
	String Kind = iota + 1
	Bool
	Time
	Integer
	Float
)

// Optional follows the name of a type whose cells may be blank.
const Optional = ",optional"

// Type says which cells a column accepts.
type Type struct {
	Kind     Kind
	Min, Max float64 // of a number
	Optional bool
}

var named = map[string]Type{
	"string":  {Kind: String},
	"bool":    {Kind: Bool},
	"time":    {Kind: Time},
	"int":     {Kind: Integer, Min: -ecma.MaxSafeInteger, Max: ecma.MaxSafeInteger},
	"int8":    {Kind: Integer, Min: math.MinInt8, Max: math.MaxInt8},
	"int16":   {Kind: Integer, Min: math.MinInt16, Max: math.MaxInt16},
	"int32":   {Kind: Integer, Min: math.MinInt32, Max: math.MaxInt32},
	"int64":   {Kind: Integer, Min: -ecma.MaxSafeInteger, Max: ecma.MaxSafeInteger},
	"uint":    {Kind: Integer, Max: ecma.MaxSafeInteger},
	"uint8":   {Kind: Integer, Max: math.MaxUint8},
	"uint16":  {Kind: Integer, Max: math.MaxUint16},
	"uint32":  {Kind: Integer, Max: math.MaxUint32},
	"uint64":  {Kind: Integer, Max: ecma.MaxSafeInteger},
	"float32": {Kind: Float, Min: -math.MaxFloat32, Max: math.MaxFloat32},
	"float64": {Kind: Float, Min: -math.MaxFloat64, Max: math.MaxFloat64},
}

// Parse returns the type that text names, such as "int8,optional", and false if there is none.
func Parse(text string) (Type, bool) {
	name, optional := strings.CutSuffix(text, Optional)
	t, ok := named[name]
	t.Optional = optional
	return t, ok
}

// Accepts reports whether a field of the type can be read from a cell. Text can be read from any value,
// and from a blank.
func (t Type) Accepts(cell any) bool {
	if cell == nil {
		return t.Optional || t.Kind == String
	}

	number, isNumber := cell.(float64)
	switch t.Kind {
	case Bool:
		_, ok := cell.(bool)
		return ok
	case Time:
		text, _ := cell.(string)
		_, isTime := serial.Parse(text)
		_, inRange := serial.Time(number)
		return isTime || isNumber && inRange
	case Integer, Float:
		return isNumber && number >= t.Min && number <= t.Max && (t.Kind == Float || number == math.Trunc(number))
	}
	_, readable := ecma.String(cell)
	return readable
}

// Describe says what the type takes, in words for people who do not know Go.
func (t Type) Describe() string {
	switch {
	case t.Kind == Time:
		return "a date"
	case t.Kind == Bool:
		return "TRUE or FALSE"
	case t.Kind == Float:
		return "a number"
	case t.Kind == String:
		return "text in the expected form"
	case t.Max < ecma.MaxSafeInteger:
		return fmt.Sprintf("a whole number from %.0f to %.0f", t.Min, t.Max)
	case t.Min == 0:
		return "a whole number, 0 or more"
	}
	return "a whole number"
}
