package csvfile

import (
	"bytes"
	"io"
	"regexp"
	"strings"
	"unicode"

	"golang.org/x/text/width"

	"github.com/goferry/goferry/backends/sheets"
)

// Write writes rows so that a [Parser] reads the same cells back, also into an empty table. Text that
// would be read as a number or a bool is quoted, which other CSV readers ignore. If it needs quotes
// anyway, as 1,300 does, an apostrophe precedes it. One also precedes text that a spreadsheet would run
// as a formula, unless that is mere arithmetic.
//
// With forExcel the file has a byte order mark, and the apostrophe precedes all text that looks like
// a formula, a number or a bool, so that no formula runs.
func Write(w io.Writer, columns []string, rows []sheets.Row, forExcel bool) error {
	records := make([][]string, 1+len(rows))
	for _, name := range columns {
		records[0] = append(records[0], quote(escape(name, forExcel), false))
		guessed := guessColumn(rows, name)
		for i, row := range rows {
			field := Format(row[name])
			if _, isText := row[name].(string); isText {
				misread := guessed == Number || guessed == Bool || literal(field) != field
				field = escape(field, forExcel || misread && needsQuotes(field))
				field = quote(field, misread && guess(field) != Text)
			}
			records[1+i] = append(records[1+i], field)
		}
	}
	var file bytes.Buffer
	if forExcel {
		file.WriteString(bom)
	}
	for _, record := range records {
		file.WriteString(strings.Join(record, ",") + "\n")
	}
	_, err := file.WriteTo(w)
	return err
}

// needsQuotes reports whether encoding/csv would quote a field, or the scanner would drop its beginning. The writer of
// encoding/csv cannot quote other ones.
func needsQuotes(field string) bool {
	return strings.ContainsAny(field, ",\"\r\n") || strings.IndexFunc(field, unicode.IsSpace) == 0 || field == `\.` ||
		strings.HasPrefix(field, bom)
}

func quote(field string, asked bool) string {
	if asked || needsQuotes(field) {
		return `"` + strings.ReplaceAll(field, `"`, `""`) + `"`
	}
	return field
}

func guessColumn(rows []sheets.Row, name string) (t Type) {
	for _, row := range rows {
		if text := Format(row[name]); text != "" && t != mixed {
			t = t.and(guess(text))
		}
	}
	return t
}

// The parts of a formula that do more than arithmetic.
const (
	functionCall = `\pL[\pL\pM\d._]*\s*\(` // SUM(
	programCall  = `\|.*!`                 // program|topic!item
	otherFile    = `'[!#]|\][\pL\d._]*!`   // 'file'#cell, or [file]sheet!cell
)

var (
	// numeral matches text that Excel takes for a number although [guess] does not, such as 007.
	numeral = regexp.MustCompile(`^\s*[.,]?` + digits + `%?\s*$`)
	// formula matches text that calls a function, or refers to something, when a spreadsheet reads it.
	formula = regexp.MustCompile(`(?s)^=.*\pL|^[-+@=].*(` + functionCall + `|` + programCall + `|` + otherFile + `)`)
	// wrapped matches the formula by which other programs keep Excel from converting text.
	wrapped = regexp.MustCompile(`^="([^"]*)"$`)
)

// special reports whether text, after any apostrophes, looks like a formula, a number or a bool.
func special(text string) bool {
	text = strings.TrimLeft(text, "'")
	return strings.IndexAny(strings.TrimSpace(text), "=+-@＝＋－＠") == 0 || guess(text) != Text ||
		numeral.MatchString(width.Fold.String(text)) || looksLikeAmount(text)
}

// mayRun reports whether a spreadsheet would take text for a formula that does more than arithmetic. Other programs
// read the file too, so text such as -Nx3f, @ann or +49 30 123 must stay as it is.
func mayRun(text string) bool {
	return formula.MatchString(width.Fold.String(strings.TrimSpace(text)))
}

// escape marks special text with an apostrophe: if asked to, if it may run, or if [unescape] would change it.
func escape(text string, asked bool) string {
	if _, changed := unescape(text); changed || mayRun(text) || asked && special(text) {
		return "'" + text
	}
	return text
}

func unescape(field string) (text string, escaped bool) {
	if strings.HasPrefix(field, "'") && special(field) {
		return field[1:], true
	}
	if m := wrapped.FindStringSubmatch(field); m != nil {
		return m[1], true
	}
	return field, false
}
