package sim

import (
	"fmt"

	"github.com/goferry/goferry/sim/internal/tablecheck"
)

// plain are the first strings, so that a fault that every string shows is reported with a plain
// one.
var plain = []string{"a", "b", "c", "d", "e", "f", "g", "h"}

var awkwardTexts = []string{
	"", "A", "a,b", ",", "a b", " a", "a ", "ab", "a/b", "a|b", "a:b", "a;b", `a\b`, "a'b", `a"b`, "a%b", "a_b", "a\tb", "a\nb",
	"0", "00", "null", "é", "e\u0301", "😀", "\u200b", "\u0001", "../a", "a.b", "{a}", "[a]", "a-b", "a=b&c", "#", "?", "*", "$a", "${a}",
}

var awkwardBytes = []string{"\x00", "a\x00b", "\x00\x00", "\x7f", "\x80", "\xff", "\xc3", "\xff\xfe", "a\xffb"}

// AnyText returns the n-th of an endless list of distinct strings, for use as keys and IDs in a [Kit]. Each
// is valid UTF-8 without a zero byte.
//
// A few plain strings come first. Then come strings that some stores alter or confuse: with separators,
// quotes, wildcards, and leading or trailing spaces, in different cases, in the two Unicode forms of one
// accent, the empty string, and a string of 400 bytes.
func AnyText(n int) string { return anyOf(awkwardTexts, n) }

// AnyBytes is [AnyText] for stores that keep strings of any bytes. After the plain strings it
// returns some that are not valid UTF-8 or have a zero byte.
func AnyBytes(n int) string { return anyOf(anyBytes, n) }

// shortText is [AnyText] without the long string, which a table may reject. Package tablecheck tries long names instead.
func shortText(n int) string {
	if text := AnyText(n); text != tablecheck.LongText {
		return text
	}
	return tablecheck.InPlaceOfLong
}

var anyBytes = append(awkwardBytes, awkwardTexts...)

func anyOf(awkward []string, n int) string {
	all := len(plain) + len(awkward)
	switch {
	case n < len(plain):
		return plain[n]
	case n < all:
		return awkward[n-len(plain)]
	case n == all:
		return tablecheck.LongText
	}
	return fmt.Sprintf("%s~%d", awkward[n%len(awkward)], n)
}
