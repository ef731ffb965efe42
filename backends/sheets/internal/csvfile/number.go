package csvfile

import (
	"math"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/text/width"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
)

// maxDigits is how many significant digits a cell always keeps.
const maxDigits = 15

// groupMarks separate thousands in any notation.
const groupMarks = " '’\u00a0\u202f"

// notation is a way to write numbers. None has leading zeros: they mark a code, such as 007.
type notation struct {
	syntax *regexp.Regexp
	plain  *strings.Replacer
}

var point, comma = newNotation(".", ","), newNotation(",", ".")

func newNotation(decimal, group string) notation {
	whole := `(0|[1-9]\d*|[1-9]\d{0,2}([` + group + groupMarks + `]\d{3})+)?`
	return notation{
		regexp.MustCompile(`^[-+−]?` + whole + `([` + decimal + `]\d+)?([eE][-+]?\d+)?$`),
		strings.NewReplacer(decimal, ".", "−", "-", group, "", " ", "", "'", "", "’", "", "\u00a0", "", "\u202f", ""),
	}
}

// parse returns false for text that is no number in this notation, or one that a cell would round.
func (n notation) parse(text string) (float64, bool) {
	if text = strings.TrimSpace(text); !n.syntax.MatchString(text) {
		return 0, false
	}
	text = n.plain.Replace(text)
	f, err := strconv.ParseFloat(text, 64)
	mantissa, _, _ := strings.Cut(strings.ToLower(text), "e")
	significant := strings.Trim(strings.ReplaceAll(mantissa, ".", ""), "+-0")
	return f, err == nil && (len(significant) <= maxDigits || Format(f) == text)
}

// Format returns the text of a cell. Huge numbers get an exponent, which tells them from long codes.
func Format(cell any) string {
	if f, ok := cell.(float64); ok && math.Abs(f) > ecma.MaxSafeInteger {
		return strconv.FormatFloat(f, 'e', -1, 64)
	}
	text, _ := ecma.String(cell)
	return text
}

// literal returns the number or bool that [Format] writes as text, or else the text.
func literal(text string) any {
	if f, ok := point.parse(text); ok && Format(f) == text {
		return f
	}
	if text == "true" || text == "false" {
		return text == "true"
	}
	return text
}

// guess returns the type that text suggests in a column without one. Spaces in an integer, and signs
// and exponents that [Format] would not write, suggest a phone number or a code.
func guess(text string) Type {
	text = strings.TrimSpace(text)
	if t := typeOf(literal(strings.ToLower(text))); t == Bool || t == Number {
		return t
	}
	_, byPoint := point.parse(text)
	_, byComma := comma.parse(text)
	if (byPoint || byComma) && strings.ContainsAny(text, ".,") && strings.Trim(text, "-0123456789.,"+groupMarks) == "" && (byPoint || strings.Contains(text, ",")) {
		return Number
	}
	return Text
}

// amount matches text that is probably a number although [guess] does not take it for one: with a
// currency sign, parentheses, a Unicode or trailing minus, an exponent, or separators.
var amount = regexp.MustCompile(`^\s*(` + strings.Join([]string{
	`[-−(]?\p{Sc}\pZ?[-−(]?` + digits + `\)?`, `[-−(]?` + digits + `\pZ?\p{Sc}\)?`, `\(` + digits + `\)`, `−` + digits,
	digits + `[-−]`, `[-+−]?` + digits + `[eE][-+]?\d+`, `-?[1-9]\d{0,2}([\x{a0}\x{202f}'’]\d{3})+`,
	`-?(0|[1-9][\d` + groupMarks + `]*|[1-9]\d{0,2}(,\d{3})+)\.\d+`, `-?(0|[1-9][\d` + groupMarks + `]*|[1-9]\d{0,2}(\.\d{3})+),\d+`,
}, "|") + `)\s*$`)

const digits = `\d[\d.,` + groupMarks + `]*`

var currency = regexp.MustCompile(`\pZ?\p{Sc}\pZ?`)

// looksLikeAmount is [amount] for text that may have full-width characters.
func looksLikeAmount(text string) bool {
	narrow := width.Fold.String(text)
	return amount.MatchString(narrow) || narrow != text && guess(narrow) == Number
}

// plainAmount removes the currency sign of an amount, and turns its parentheses or trailing minus
// into a leading one.
func plainAmount(text string) string {
	if !looksLikeAmount(text) {
		return text
	}
	text = currency.ReplaceAllString(strings.TrimSpace(width.Fold.String(text)), "")
	if strings.HasPrefix(text, "(") && strings.HasSuffix(text, ")") {
		return "-" + text[1:len(text)-1]
	}
	if unsigned := strings.TrimRight(text, "-−"); unsigned != text {
		return "-" + unsigned
	}
	return text
}
