package copying

import (
	"context"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// diffRows returns the IDs to remove from have, and the rows to append after that, so that have becomes want.
//
// A store adds rows only at the end. So the rows that can stay are the longest prefix of want that have contains in
// the same order. A row that has expired and was written again is both surplus and missing.
func diffRows(have, want []durable.StoredRow) (surplus []string, missing []durable.StoredRow) {
	missing = want
	for _, row := range have {
		if len(missing) > 0 && sameRow(row, missing[0]) {
			missing = missing[1:]
		} else {
			surplus = append(surplus, row.ID)
		}
	}
	return surplus, missing
}

// removeRows removes rows from the target, in transactions no larger than those of an expiry.
func (c *Copy) removeRows(ctx context.Context, key string, fence backends.Fence, ids []string) error {
	for part := range slices.Chunk(ids, rowstore.MaxRemovedRows) {
		if err := c.To.RemoveRows(ctx, key, fence, part); err != nil {
			return err
		}
	}
	return nil
}
