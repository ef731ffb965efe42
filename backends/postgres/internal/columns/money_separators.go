package columns

import (
	"regexp"
	"slices"
	"strings"
)

// When the server reads money, it skips the separator of thousands wherever that stands. So a German one takes "12.34" for
// 1234, and an English one "12,34".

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
