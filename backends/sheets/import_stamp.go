package sheets

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
)

// The columns that importing edits adds to a visible sheet.
const (
	stampHeader = "_sync_stamp"
	noteHeader  = "_sync_note"
)

// rowStamp records what a sync wrote to a row: the digests of its key, its version and each editable
// cell, in the order in which the table got its columns. It is kept in the row, so that it follows
// sorting, and an old copy of a row brings its old stamp along. It is part of the stored format.
type rowStamp string

const digestSize = 8

func digest(cell any) string {
	text, _ := ecma.String(cell)
	sum := sha256.Sum256(fmt.Appendf(nil, "%T:%s", cell, text))
	return base64.RawURLEncoding.EncodeToString(sum[:])[:digestSize]
}

func newStamp(key string, version any, columns []string, fields Row) rowStamp {
	digests := []string{digest(key), digest(version)}
	for _, name := range columns {
		digests = append(digests, digest(fields[name]))
	}
	return rowStamp(strings.Join(digests, ""))
}

// parseStamp returns the stamp in a cell, or "" if it holds something else.
func parseStamp(cell any) rowStamp {
	if text, _ := cell.(string); len(text) >= 2*digestSize && len(text)%digestSize == 0 {
		return rowStamp(text)
	}
	return ""
}

// part returns the nth digest. A column that is newer than the stamp counts as blank.
func (s rowStamp) part(n int) string {
	if len(s) <= n*digestSize {
		return digest(nil)
	}
	return string(s[n*digestSize:][:digestSize])
}

func (s rowStamp) of(key string) bool { return s.part(0) == digest(key) }

// unseen is the part of a stamp for a cell that may be blank without anyone clearing it: it is
// covered by a merge, or filled by an array formula.
const unseen = "--------"

func (s rowStamp) withUnseen(column int) rowStamp {
	at := (2 + column) * digestSize
	return s[:at] + unseen + s[at+digestSize:]
}

func (s rowStamp) holds(column int, cell any) bool {
	return s.part(2+column) == digest(cell) || cell == nil && s.part(2+column) == unseen
}

// covers reports whether the column existed when the stamp was written.
func (s rowStamp) covers(column int) bool { return len(s) > (2+column)*digestSize }

// matches reports whether s describes the same row as current, which may have more columns.
func (s rowStamp) matches(current rowStamp) bool {
	for n := range len(s) / digestSize {
		if s.part(n) != current.part(n) && (n < 2 || s.part(n) != unseen) {
			return false
		}
	}
	return s != "" && len(s) <= len(current)
}
