package sheetstest

import (
	"fmt"
	"time"
	"unicode/utf16"
	"unicode/utf8"
)

// Profile picks one of the ways in which the live service may behave where its documentation does
// not say. Code that is right under [P1] and [P2] does not depend on which it is. The zero value is
// P1.
type Profile int

const (
	// P1 is the strict way: lengths count UTF-16 units, NUL is kept, an empty text makes a blank
	// cell, reads are never stale, 429 means that nothing was applied, the reply to every bad
	// request is a 400, and values.get and values.update refuse what lies beyond the grid.
	P1 Profile = iota
	// P2 is the lenient way: lengths count runes, a text holding NUL is refused, an empty text is
	// kept as a text, reads within three seconds of a commit may miss the last two, a write is
	// applied although the reply is a 429, the reply to a bad write is a 500, the refusal of a
	// duplicate metadata id has another text, values.get shows nothing beyond the grid, and
	// values.update adds the rows that it needs. The refusals whose status is well known (such as
	// that of a protected cell, or of a payload that does not decode) are 400 here, too.
	P2
)

// String returns "P1" or "P2".
func (p Profile) String() string { return fmt.Sprintf("P%d", int(p)+1) }

// traits is what a profile decides.
type traits struct {
	length             func(string) int
	refuseNUL          bool
	keepEmptyText      bool
	staleBy            int
	staleFor           time.Duration
	throttleAfterApply bool
	badRequestIs500    bool
	duplicateID        string
	reusesIDs          bool
	growsOnUpdate      bool
	readsBeyondGrid    bool
}

// utf16Units is the length of a text in UTF-16.
func utf16Units(s string) int {
	n := 0
	for _, r := range s {
		n += utf16.RuneLen(r)
	}
	return n
}

func (p Profile) traits() traits {
	switch p {
	case P1, P3:
		return traits{
			reusesIDs:   p == P3,
			length:      utf16Units,
			duplicateID: "Developer metadata with this id already exists.",
		}
	case P2:
		return traits{
			length:             utf8.RuneCountInString,
			refuseNUL:          true,
			keepEmptyText:      true,
			staleBy:            2,
			staleFor:           3 * time.Second,
			throttleAfterApply: true,
			badRequestIs500:    true,
			growsOnUpdate:      true,
			readsBeyondGrid:    true,
			duplicateID:        "The requested change could not be made.",
		}
	}
	panic(fmt.Sprintf("sheetstest: Options.Profile: unknown profile %d", int(p)))
}
