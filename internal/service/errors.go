package service

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

// Package goferry exports and documents these errors. All but ErrSkipped are permanent.
var (
	ErrInvalid     = failure.New("goferry: invalid request")
	ErrMismatch    = failure.New("goferry: the ID was used for a different command")
	ErrWrongOffset = failure.New("goferry: the next offset is not the expected one")
	ErrTrimmed     = failure.New("goferry: trimmed")
	ErrVersion     = failure.New("goferry: the state of a trimmed log has another version")
	ErrSkipped     = errors.New("goferry: skipped after an earlier request of the key failed")
)

const (
	// maxNameBytes limits keys, IDs and view names, so that a key and an ID together stay within the size that every
	// database can index.
	maxNameBytes = 1000
	// reservedPrefix starts the IDs and view names that goferry generates.
	reservedPrefix = "goferry:"
)

// checkKey returns an [ErrInvalid] unless every store can hold key. It also serves for IDs and view names. The
// parameter what is the word by which the error refers to the value, such as "key" or "ID".
func checkKey(what, key string) error {
	switch {
	case key == "":
		return fmt.Errorf("%w: the %s is empty", ErrInvalid, what)
	case len(key) > maxNameBytes:
		return fmt.Errorf("%w: the %s has %d bytes, and the limit is %d", ErrInvalid, what, len(key), maxNameBytes)
	case !utf8.ValidString(key) || strings.Contains(key, "\x00"):
		return fmt.Errorf("%w: the %s contains NUL or invalid UTF-8", ErrInvalid, what)
	}
	return nil
}

// checkUnreserved validates an ID or a view name that the user has chosen. It must pass checkKey, and must not
// be mistaken for a generated one.
func checkUnreserved(what, name string) error {
	if strings.HasPrefix(name, reservedPrefix) {
		return fmt.Errorf("%w: the %s has the reserved prefix %q", ErrInvalid, what, reservedPrefix)
	}
	return checkKey(what, name)
}

// operatorError wraps an error of the lower packages for the caller of a method such as Discard. An invalid
// argument also becomes an [ErrInvalid]. err may be nil.
func operatorError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, backends.ErrInvalid):
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return fmt.Errorf("goferry: %w", err)
}
