package service

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/goferry/goferry/failure"
)

// These are the errors of package goferry.
var (
	ErrInvalid     = failure.New("goferry: invalid request")
	ErrMismatch    = failure.New("goferry: the ID was used for a different command")
	ErrWrongOffset = failure.New("goferry: the next offset is not the expected one")
	ErrTrimmed     = failure.New("goferry: trimmed")
	ErrVersion     = failure.New("goferry: the state of a trimmed log has another version")
	ErrSkipped     = errors.New("goferry: skipped after an earlier request of the key failed")
)

const (
	// maxName lets a key and an ID together fit into an index entry of every store.
	maxName = 1000
	// reserved starts the IDs and view names that this package generates.
	reserved = "goferry:"
)

func checkKey(what, key string) error {
	switch {
	case key == "":
		return fmt.Errorf("%w: the %s is empty", ErrInvalid, what)
	case len(key) > maxName:
		return fmt.Errorf("%w: the %s has %d bytes, and the limit is %d", ErrInvalid, what, len(key), maxName)
	case !utf8.ValidString(key) || strings.Contains(key, "\x00"):
		return fmt.Errorf("%w: the %s contains NUL or invalid UTF-8", ErrInvalid, what)
	}
	return nil
}

func checkUnreserved(what, name string) error {
	if strings.HasPrefix(name, reserved) {
		return fmt.Errorf("%w: the %s has the reserved prefix %q", ErrInvalid, what, reserved)
	}
	return checkKey(what, name)
}
