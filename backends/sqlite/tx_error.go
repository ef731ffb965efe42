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

// classifyView makes the error of a view permanent if its entries caused it, so that they can be
// skipped. Everything else, such as a missing table, a lock or a full disk, is an outage: the view
// is retried and skips nothing.
func classifyView(err error) error {
	switch c, text := code(err), err.Error(); {
	case c == codes.SQLITE_CONSTRAINT, c == codes.SQLITE_MISMATCH, c == codes.SQLITE_ERROR && badValue.MatchString(text), badArgument.MatchString(text):
		return fmt.Errorf("%w: %w", backends.ErrInvalid, err)
	case c == codes.SQLITE_TOOBIG, c == codes.SQLITE_ERROR && overLimit.MatchString(text):
		return fmt.Errorf("%w: %w", backends.ErrTooLarge, err)
	}
	return err
}
