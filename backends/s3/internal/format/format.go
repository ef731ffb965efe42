// Package format encodes the objects of a store, and names them. Every later release must read what it writes.
//
// Heads and parts share one frame:
//
//	goferry 1 SORT\n   SORT is head, rows or index
//	HEADER\n           one line of JSON
//	FIELD...           each has its length as a uvarint, and then its bytes
//	CHECKSUM           the CRC-32C of all that, in four big-endian bytes
//
// Decoding refuses whatever it does not know, because the next write of the object would drop it.
package format

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/goferry/goferry/backends"
)

// Declaration is the content of the object [DeclarationName].
const Declaration = "goferry 1\n"

const (
	product      = "goferry "
	version      = "1"
	checksumSize = 4
)

var (
	errMalformed = errors.New("it is malformed")
	errChecksum  = errors.New("its checksum is wrong")

	// errLater is for an intact object that this build does not understand.
	errLater = fmt.Errorf("%w: a later release has written it", backends.ErrUndecodable)
)

// CheckDeclaration fails unless text declares the format of this build. For another format, the error wraps
// [backends.ErrUndecodable].
func CheckDeclaration(text []byte) error {
	switch {
	case string(text) == Declaration:
		return nil
	case bytes.HasPrefix(text, []byte(product)) && bytes.HasSuffix(text, []byte("\n")) && !hasVersion(text):
		return errLater
	}
	return errMalformed
}

// hasVersion reports whether text begins with the name and the version of this format.
func hasVersion(text []byte) bool {
	words := bytes.Fields(text[:min(len(text), 32)])
	return len(words) >= 2 && string(words[1]) == version
}

func checksum(text []byte) uint32 { return crc32.Checksum(text, crc32.MakeTable(crc32.Castagnoli)) }

// beginFrame returns the first two lines of an object, with room for about size more bytes.
func beginFrame(sort string, header any, size int) []byte {
	line, err := json.Marshal(header)
	if err != nil {
		panic(err) // Headers have only numbers, booleans and text.
	}

	text := make([]byte, 0, len(line)+size+128)
	return fmt.Appendf(text, "%s%s %s\n%s\n", product, version, sort, line)
}

func endFrame(text []byte) []byte { return binary.BigEndian.AppendUint32(text, checksum(text)) }

func appendField[T string | []byte](text []byte, field T) []byte {
	return append(binary.AppendUvarint(text, uint64(len(field))), field...)
}

// cutField returns the first field of text, which shares its memory, and what follows.
func cutField(text []byte) (field, rest []byte, err error) {
	size, width := binary.Uvarint(text)
	if width <= 0 || size > uint64(len(text)-width) {
		return nil, nil, errMalformed
	}

	text = text[width:]
	return text[:size:size], text[size:], nil
}

// unframe decodes the header and the fields of an object of this sort.
func unframe(text []byte, sort string, header any, fields ...*[]byte) error {
	firstLine, _, complete := bytes.Cut(text, []byte("\n"))
	switch {
	case !complete || !bytes.HasPrefix(firstLine, []byte(product)):
		return errMalformed
	case !hasVersion(firstLine):
		return errLater
	case string(firstLine) != product+version+" "+sort || len(text) < len(firstLine)+1+checksumSize:
		return errMalformed
	}

	end := len(text) - checksumSize
	if checksum(text[:end]) != binary.BigEndian.Uint32(text[end:]) {
		return errChecksum
	}

	line, rest, _ := bytes.Cut(text[len(firstLine)+1:end], []byte("\n"))
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(header); err != nil {
		return errLater
	}

	for _, field := range fields {
		var err error
		*field, rest, err = cutField(rest)
		if err != nil {
			return err
		}
	}
	if len(rest) > 0 {
		return errLater
	}
	return nil
}
