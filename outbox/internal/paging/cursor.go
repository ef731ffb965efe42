// Package paging cuts the rows of a key into pages, and makes the cursors between them.
package paging

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/goferry/goferry/backends"
)

// MaxSize is the largest size of a page.
const MaxSize = 1000

// Query asks for one page.
type Query struct {
	Key         string
	Size        int
	NewestFirst bool
	Cursor      string
}

// A cursor is base64url of one byte for its form, numbers of eight bytes each, and a checksum. The checksum also covers the
// key and the order. It detects mistakes, and is no signature: the key that is read never comes from the cursor.
const (
	checksumBytes = 8
	maxCursor     = 200
)

// form says what the numbers of a cursor mean.
type form byte

const (
	formSeq       form = 1
	formLandmarks form = 2
	formBookmark  form = 3
)

// count returns how many numbers a cursor of this form has.
func (f form) count() int {
	switch f {
	case formLandmarks:
		return landmarkCount
	case formBookmark:
		return bookmarkCount
	}
	return 1
}

var cursorEncoding = base64.RawURLEncoding.Strict()

// cursor returns the text for the page that follows q.
func (q Query) cursor(f form, numbers ...uint64) string {
	content := []byte{byte(f)}
	for _, n := range numbers {
		content = binary.BigEndian.AppendUint64(content, n)
	}

	return cursorEncoding.EncodeToString(append(content, q.checksum(content)...))
}

func (q Query) checksum(content []byte) []byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %t %s", content, q.NewestFirst, q.Key))
	return sum[:checksumBytes]
}

// parse checks q, and returns the numbers of its cursor, which must have one of these forms. The first page has none.
func (q Query) parse(forms ...form) ([]uint64, error) {
	switch {
	case q.Size < 1 || q.Size > MaxSize:
		return nil, q.invalid(fmt.Sprintf("the size of a page must be 1 to %d, and is %d", MaxSize, q.Size))
	case q.Cursor == "":
		return nil, nil
	case len(q.Cursor) > maxCursor:
		return nil, q.malformed()
	}

	decoded, err := cursorEncoding.DecodeString(q.Cursor)
	if err != nil || len(decoded) <= checksumBytes {
		return nil, q.malformed()
	}

	end := len(decoded) - checksumBytes
	content, checksum := decoded[:end], decoded[end:]
	if !bytes.Equal(checksum, q.checksum(content)) {
		return nil, q.malformed()
	}

	f := form(content[0])
	if !slices.Contains(forms, f) || len(content) != 1+8*f.count() {
		return nil, q.invalid("the cursor is from another kind of store")
	}

	numbers := make([]uint64, f.count())
	for i := range numbers {
		numbers[i] = binary.BigEndian.Uint64(content[1+8*i:])
	}
	return numbers, nil
}

func (q Query) malformed() error {
	return q.invalid("the cursor is malformed, or belongs to another key or order")
}

func (q Query) invalid(why string) error {
	return &backends.Error{Op: "rows", Key: q.Key, Class: backends.ErrRefused, Err: fmt.Errorf("%w: %s", backends.ErrInvalid, why)}
}
