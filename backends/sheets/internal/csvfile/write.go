package csvfile

import (
	"encoding/csv"
	"io"
	"strings"

	"github.com/goferry/goferry/backends/sheets"
)

// Write writes rows so that a [Parser] reads the same text back, also into an empty table. An
// apostrophe precedes text that it would otherwise respell, such as a column of versions like 1.10.
//
// With forExcel the file has a byte order mark, and the apostrophe precedes all text that looks like
// a formula, a number or a bool. Then no formula runs, and every cell also keeps its type.
func Write(w io.Writer, columns []string, rows []sheets.Row, forExcel bool) error {
	records := make([][]string, 1+len(rows))
	for _, name := range columns {
		records[0] = append(records[0], escape(name, forExcel))
		guessed := guessColumn(rows, name)
		for i, row := range rows {
			field := Format(row[name])
			if _, isText := row[name].(string); isText {
				respelled := (guessed == Number || guessed == Bool) && literal(field) == field
				field = escape(field, forExcel || respelled)
			}
			records[1+i] = append(records[1+i], field)
		}
	}
	if forExcel {
		if _, err := io.WriteString(w, bom); err != nil {
			return err
		}
	}
	return csv.NewWriter(w).WriteAll(records)
}

func guessColumn(rows []sheets.Row, name string) (t Type) {
	for _, row := range rows {
		if text := Format(row[name]); text != "" && t != mixed {
			t = t.and(guess(text))
		}
	}
	return t
}

// special reports whether text, after any apostrophes, looks like a formula, a number or a bool.
func special(text string) bool {
	text = strings.TrimLeft(text, "'")
	return strings.IndexAny(strings.TrimSpace(text), "=+-@＝＋－＠") == 0 || guess(text) != Text
}

// escape marks special text with an apostrophe: if asked to, or if [unescape] would remove its own.
func escape(text string, asked bool) string {
	if (asked || strings.HasPrefix(text, "'")) && special(text) {
		return "'" + text
	}
	return text
}

func unescape(field string) (text string, escaped bool) {
	if strings.HasPrefix(field, "'") && special(field) {
		return field[1:], true
	}
	return field, false
}
