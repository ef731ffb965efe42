package fold

import (
	"slices"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// The oldest IDs of the window are duplicates in the batch. Eviction must look at each of them once, and not in every Add.
// After the first Add they are struck from the batch, so each one that is looked at again is evicted.
func TestEvictionLooksAtADuplicateOnce(t *testing.T) {
	t.Parallel()
	const duplicates = 500

	tests := map[string]struct{ stored, window int }{
		"only duplicates are stored":   {stored: duplicates, window: 1},
		"others behind the duplicates": {stored: 3 * duplicates, window: 2 * duplicates},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			var r Recent[int, int]
			for id := range tt.stored {
				r = r.Add(id, 0, tt.stored)
			}
			ids := map[int]bool{}
			for id := range duplicates {
				ids[id] = true
			}
			r.Contents.hold = hold{batch: &heldBatch{ids: ids}}.hide()

			for n := range duplicates {
				r = r.Add(tt.stored+n, 0, tt.window)
				clear(ids)
			}

			spared := slices.DeleteFunc(r.IDs(), func(id int) bool { return id >= duplicates })
			assert.Equal(t, len(spared), duplicates)
			assert.Equal(t, len(r.IDs()), duplicates+max(tt.window, duplicates))
		})
	}
}
