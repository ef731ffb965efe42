package envelope

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// maxNameBytes limits keys, IDs and view names, so that a key and an ID together stay within the size that every
// database can index.
const maxNameBytes = 1000

// CheckName fails unless every store can hold name, which is a key, an ID or the name of a view. The parameter what is
// the word by which the error refers to it.
func CheckName(what, name string) error {
	switch {
	case name == "":
		return fmt.Errorf("the %s is empty", what)
	case len(name) > maxNameBytes:
		return fmt.Errorf("the %s has %d bytes, and the limit is %d", what, len(name), maxNameBytes)
	case !utf8.ValidString(name) || strings.Contains(name, "\x00"):
		return fmt.Errorf("the %s contains NUL or invalid UTF-8", what)
	}
	return nil
}
