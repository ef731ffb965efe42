package sheetstest

import (
	"fmt"
	"time"
	"unicode/utf16"
	"unicode/utf8"
)

// Profile selects how the fake behaves where the service's documentation is silent. Code that
// passes under [P1] and [P2] does not depend on the difference. The zero value is P1.
type Profile int

const (
	// P1 is strict: lengths count UTF-16 units, NUL is kept, an empty string makes a blank cell,
	// reads are never stale, 429 means that nothing was applied, every bad request gets a 400, and
	// values.get and values.update reject ranges beyond the grid.
	P1 Profile = iota
	// P2 is lenient: lengths count runes, a string with NUL is rejected, an empty string is kept,
	// reads within three seconds of a commit may miss the last two, a write that gets a 429 is
	// applied, a bad write gets a 500, a duplicate metadata ID has a different error message,
	// values.get returns nothing beyond the grid, and values.update adds the rows that it needs.
	// Errors with a well-known status, such as a protected cell or an undecodable payload, are
	// still 400.
	P2
	// P3 is P1, except that creating developer metadata with an ID that is in use succeeds. The service
	// documents the opposite, and a queue refuses to initialize under it.
	P3
)

// String returns "P1", "P2" or "P3".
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
	racingIDs          bool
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
