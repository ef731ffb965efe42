package columns

import (
	"regexp"
	"slices"
	"strings"
)

// When the server reads money, it skips the separator of thousands wherever that stands. So a German one takes "12.34" for
// 1234, and an English one "12,34".

// ThousandsQuery returns the separator for [Layout.SetThousands]. Like every use of money, it fails if the database's encoding
// lacks the currency symbol. So run it only for a layout that [Layout.UsesMoney].
const ThousandsQuery = `SELECT coalesce(substring(1234567::money::text FROM '4([.,])567'), '')`

// UsesMoney reports whether a column of money, or of an array of it, has a field.
func (l *Layout) UsesMoney() bool {
	return slices.ContainsFunc(l.read, func(c *column) bool { return c.HoldsMoney })
}

// SetThousands completes a new layout with the result of [ThousandsQuery].
func (l *Layout) SetThousands(separator string) {
	for _, c := range l.read {
		if c.HoldsMoney {
			c.Thousands = separator
		}
	}
}

// misplaced has, for each separator, an expression for the places in which it cannot separate thousands.
var misplaced = map[string]*regexp.Regexp{".": misplacedSeparator(`\.`), ",": misplacedSeparator(",")}

// misplacedSeparator ignores a separator after a letter, which belongs to a symbol such as "kr.". Groups of two digits are
// allowed before the last, as in India.
func misplacedSeparator(separator string) *regexp.Regexp {
	const (
		shortLastGroup = `\dS\d\d?($|[^\dS])`
		longGroup      = `\dS\d{4}|\d{4}S\d`
		noFirstGroup   = `(^|[^\d\pL\pMS])S\d|(^|[^\dS])0S\d`
	)
	return regexp.MustCompile(strings.ReplaceAll(shortLastGroup+"|"+longGroup+"|"+noFirstGroup, "S", separator))
}

// arrayElement matches each element in the text of an array, with its quotes.
var arrayElement = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[^,{}"]+`)

// losesDecimalMark reports whether the server would skip what can only be a decimal mark in text, the value of c's field.
func (c *column) losesDecimalMark(text []byte) bool {
	if c.Thousands == "" || c.viaNumeric {
		return false
	}

	amounts := [][]byte{text}
	if c.PlainArrayOID != 0 {
		amounts = arrayElement.FindAll(text, -1)
	}
	return slices.ContainsFunc(amounts, misplaced[c.Thousands].Match)
}
