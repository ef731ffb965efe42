package main

import (
	"fmt"
	"io"
	"os"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// terminal escapes control characters, so that the content of a cell cannot send commands to the
// screen. Each write must consist of whole characters.
type terminal struct{ raw io.Writer }

// output wraps file if it is a terminal. Files and pipes get every byte as it is.
func output(file *os.File) io.Writer {
	if term.IsTerminal(int(file.Fd())) {
		return terminal{file}
	}
	return file
}

func (t terminal) Write(p []byte) (int, error) {
	var escaped []byte
	for _, r := range string(p) {
		if r != '\n' && r != '\t' && unicode.In(r, unicode.Cc, unicode.Bidi_Control) {
			escaped = fmt.Appendf(escaped, `\u%04x`, r)
		} else {
			escaped = utf8.AppendRune(escaped, r)
		}
	}
	if _, err := t.raw.Write(escaped); err != nil {
		return 0, err
	}
	return len(p), nil
}
