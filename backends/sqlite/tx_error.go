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

// quotation matches the messages of SQLite and database/sql that quote a value, and all text after them.
var quotation = regexp.MustCompile(`(?s)(bad JSON path|fts5: syntax error|unknown special query|converting driver\.Value type \S+)[: ].*`)

// redact ends the text of err before a quoted value, because that text is logged.
func redact(err error) error {
	if !quotation.MatchString(err.Error()) {
		return err
	}
	return redactedError{err}
}

// redactedError has the text of an error without its quotation. errors.As still finds the driver's error in it.
type redactedError struct{ err error }

func (e redactedError) Error() string { return quotation.ReplaceAllString(e.err.Error(), "$1") }
func (e redactedError) Unwrap() error { return e.err }
