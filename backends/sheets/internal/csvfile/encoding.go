package csvfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const (
	maxFileBytes = 100 << 20
	bom          = "\ufeff"
)

// ErrEncoding means that a file is damaged, or has another encoding than the one that it was read in.
var ErrEncoding = errors.New("not valid text; save the file as UTF-8, or name its encoding, as in -encoding windows-1252")

// ReadText reads a file in the encoding that its byte order mark gives, or else in the named one, by default UTF-8.
// It returns the text without the mark.
func ReadText(r io.Reader, name string) (string, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxFileBytes+1))
	switch {
	case err != nil:
		return "", err
	case len(data) > maxFileBytes:
		return "", fmt.Errorf("the file is larger than %d MB", maxFileBytes>>20)
	case bytes.HasPrefix(data, []byte("PK\x03\x04")), bytes.HasPrefix(data, []byte("\xd0\xcf\x11\xe0")):
		return "", errors.New("the file is a workbook or an archive; save it as CSV")
	}

	named := encodingNamed(cmp.Or(name, "utf-8"))
	if named == nil {
		return "", fmt.Errorf("-encoding %s: no such encoding is supported; use a name such as windows-1252, cp850 or shift_jis, "+
			"or save the file as UTF-8", name)
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(named.NewDecoder()), data)
	if err != nil {
		return "", err
	}

	// Decoders replace invalid input with U+FFFD, which a valid file in UTF-8 may also contain.
	isUTF8 := utf8.Valid(text) && bytes.HasSuffix(data, text)
	if at := bytes.IndexRune(text, utf8.RuneError); at >= 0 && !isUTF8 {
		return "", fmt.Errorf("line %d is %w", 1+lineEnds(string(text[:at])), ErrEncoding)
	}
	return string(text), nil
}

// encodingNamed returns nil if neither index of x/text has an encoding of that name. The indexes have only some
// spellings of each name: latin1 but not latin-1, and ms932 and windows-949 but neither cp932 nor cp949.
func encodingNamed(name string) encoding.Encoding {
	name = strings.ToLower(name)
	hyphenated := strings.ReplaceAll(name, "_", "-")
	codePage := strings.TrimPrefix(name, "cp")
	spellings := []string{name, hyphenated, strings.ReplaceAll(hyphenated, "-", ""), "windows-" + codePage, "ms" + codePage}

	// The index of browsers comes first. It reads latin1 as windows-1252, which most files of that name are.
	for _, spelling := range spellings {
		if found, err := htmlindex.Get(spelling); err == nil {
			return found
		}
	}
	for _, spelling := range spellings {
		if found, err := ianaindex.IANA.Encoding(spelling); err == nil {
			return found
		}
	}
	return nil
}
