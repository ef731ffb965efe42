package sqlite

import (
	"fmt"
	"regexp"

	codes "modernc.org/sqlite/lib"

	"github.com/goferry/goferry/backends"
)

// SQLITE_ERROR covers both a bad value and a missing table, and database/sql has no error type for
// an argument that it cannot convert. Only the messages tell these apart.
var (
	badValue    = regexp.MustCompile(`SQL logic error: (integer overflow|malformed JSON|JSON cannot hold BLOB values|JSON nested too deep|LIKE or GLOB pattern too complex)`)
	badArgument = regexp.MustCompile(`sql: converting argument .* uint64 values with high bit set`)
	overLimit   = regexp.MustCompile(`SQL logic error: (too many SQL variables|too many terms in compound SELECT|Expression tree is too large)`)
)

// classifyView makes the error of a view permanent if the entries being projected caused it, so that the view can skip
// them. Everything else, such as a missing table, a lock or a full disk, is an outage: the view is retried and skips
// nothing.
func classifyView(err error) error {
	code := resultCode(err)
	message := err.Error()
	err = redact(err)

	switch {
	case isInvalidData(code, message):
		return fmt.Errorf("%w: %w", backends.ErrInvalid, err)
	case exceedsLimit(code, message):
		return fmt.Errorf("%w: %w", backends.ErrTooLarge, err)
	}
	return err
}

// isInvalidData reports whether an error with this result code and message blames a value in the statement.
func isInvalidData(code int, message string) bool {
	if code == codes.SQLITE_CONSTRAINT || code == codes.SQLITE_MISMATCH {
		return true
	}
	if code == codes.SQLITE_ERROR && badValue.MatchString(message) {
		return true
	}
	return badArgument.MatchString(message)
}

// exceedsLimit reports whether an error with this result code and message says that a value or the
// statement is too large for SQLite.
func exceedsLimit(code int, message string) bool {
	if code == codes.SQLITE_TOOBIG {
		return true
	}
	return code == codes.SQLITE_ERROR && overLimit.MatchString(message)
}

// quotations match the messages of SQLite and database/sql that quote a value. The groups of each are what may be kept.
var quotations = []*regexp.Regexp{
	// SQLite does not always escape a value, so nothing after its start is kept.
	regexp.MustCompile(`(?s)(bad JSON path|fts5: syntax error|unknown special query)[: ].*()`),
	regexp.MustCompile(`(?s)(SQL logic error: )(expected integer|parse error in rank function|unrecognized token)[:,] .*`),
	regexp.MustCompile(`(?s)(SQL logic error: )near "(?:[xX]?'|[\d.]).*": (syntax error)`), // A keyword or a name is no value, and stays.

	regexp.MustCompile(`(converting driver\.Value type \S+) \("(?:[^"\\]|\\.)*"\)( to a )`),
	regexp.MustCompile(`(?s)(sql/driver: couldn't convert) .*( into type bool)`),
}

// redact removes quoted values from the text of err, because that text is logged.
func redact(err error) error {
	text := err.Error()
	for _, quotation := range quotations {
		text = quotation.ReplaceAllString(text, "$1$2")
	}

	if text == err.Error() {
		return err
	}
	return redactedError{text, err}
}

// redactedError has the text of an error without its quotations. errors.As still finds the driver's error in it.
type redactedError struct {
	text string
	err  error
}

func (e redactedError) Error() string { return e.text }
func (e redactedError) Unwrap() error { return e.err }
