package envelope

import (
	"fmt"
	"strings"
)

const tombstonePrefix = "goferry:deleted:"

// TombstoneID returns the ID of the empty entry that records a deletion at offset.
func TombstoneID(offset int64) string { return fmt.Sprint(tombstonePrefix, offset) }

// IsTombstone reports whether id is a [TombstoneID].
func IsTombstone(id string) bool { return strings.HasPrefix(id, tombstonePrefix) }

// StateID returns the ID of an empty entry that stores the state of a log with length entries.
func StateID(version int, length int64) string {
	return fmt.Sprintf("goferry:state:%d:%d", version, length)
}
