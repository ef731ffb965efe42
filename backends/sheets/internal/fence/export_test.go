package fence

import (
	"context"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// Settle calls settle.
func (f *Fence) Settle(ctx context.Context, from, next State, last *grid.Failure, copies int) error {
	return f.settle(ctx, from, next, last, copies)
}

// RollAfter makes the epochs shorter.
func (f *Fence) RollAfter(n int64) { f.rollAfter = n }

// MarkOf returns the metadata id of the commit after s.
func MarkOf(s State) int64 { return markID(s) }
