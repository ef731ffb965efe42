// Package sweeplog keeps the log of a sweeper short, in the number of its lines and in their length.
package sweeplog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/goferry/goferry/internal/base/stack"
)

// maxCauses is how many distinct causes a line has.
const maxCauses = 3

// Causes describes a few distinct causes of pending, each with the first ID that has it, as in "map[a:refused]".
// redact removes the values that a cause may quote. A panic is followed by its place.
func Causes[ID comparable](pending map[ID]error, redact func(string) string) string {
	byID := make(map[string]error, len(pending))
	for id, cause := range pending {
		byID[fmt.Sprint(id)] = cause
	}

	sample := map[string]string{}
	seen := map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		cause := fmt.Sprintf("%.300s", redact(fmt.Sprint(byID[id])))
		if place := stack.PlaceOfPanic(byID[id]); place != "" {
			cause += " " + stack.Key + "=" + place
		}
		if seen[cause] {
			continue
		}

		seen[cause] = true
		sample[fmt.Sprintf("%.100s", id)] = cause
		if len(seen) == maxCauses {
			break
		}
	}
	return fmt.Sprint(sample)
}
