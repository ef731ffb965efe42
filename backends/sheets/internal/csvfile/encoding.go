package csvfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/htmlindex"
)

const (
	maxFileBytes = 100 << 20
	bom          = "\ufeff"
)

// ReadText reads a file in the named encoding, or detects UTF-8, UTF-16 or Windows-1252 if the name is
// empty. It returns the text without a byte order mark, and the encoding that it used.
func ReadText(r io.Reader, name string) (text, used string, err error) {
	data, err := io.ReadAll(io.LimitReader(r, maxFileBytes+1))
	switch {
	case err != nil:
		return "", "", err
	case len(data) > maxFileBytes:
		return "", "", fmt.Errorf("the file is larger than %d MB", maxFileBytes>>20)
	case bytes.HasPrefix(data, []byte("PK\x03\x04")), bytes.HasPrefix(data, []byte("\xd0\xcf\x11\xe0")):
		return "", "", errors.New("the file is a workbook or an archive; save it as CSV")
	case name == "":
		name = detect(data)
	}
	text, err = decode(data, name)
	return strings.TrimLeft(text, bom), name, err
}

func detect(data []byte) string {
	multibyte := func(r rune) bool { return r >= utf8.RuneSelf && r != utf8.RuneError }
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")), len(data) > 1 && data[1] == 0:
		return "utf-16le"
	case bytes.HasPrefix(data, []byte("\xfe\xff")), len(data) > 1 && data[0] == 0:
		return "utf-16be"
	case utf8.Valid(data), bytes.ContainsFunc(data, multibyte): // Damaged UTF-8 must not pass as another encoding.
		return "utf-8"
	}
	return "windows-1252"
}

func decode(data []byte, name string) (string, error) {
	encoding, err := htmlindex.Get(name)
	if err != nil {
		return "", fmt.Errorf("-encoding %s: no such encoding", name)
	}
	text, err := encoding.NewDecoder().Bytes(data)
	if err != nil {
		return "", err
	}
	// Decoders replace invalid input with U+FFFD, which a file may also contain.
	if before, _, found := bytes.Cut(text, []byte("\ufffd")); found {
		if again, _ := encoding.NewEncoder().Bytes(text); !bytes.Equal(again, data) {
			return "", fmt.Errorf("line %d is not valid %s; name the encoding with -encoding", 1+bytes.Count(before, []byte("\n")), name)
		}
	}
	return string(text), nil
}
