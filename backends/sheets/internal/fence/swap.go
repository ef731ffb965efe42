package fence

import (
	"context"
	"errors"
)

// swapSheet plus the commit number is the sheet id of a swap fence, which release 0.1 offered:
// each commit deleted the sheet of its predecessor and added its own. It has the same fence row.
const swapSheet = 1_100_000_000

// convert replaces a swap fence in one batch. Deleting its sheet fails unless from is the newest
// commit, and makes every late batch of the swap fence fail.
func (f *Fence) convert(ctx context.Context, from State) (State, error) {
	block, err := f.freeBlock(ctx, firstBlock)
	if err != nil {
		return State{}, err
	}

	next := from.Next()
	next.Epoch = from.Epoch + 1
	next.BlockStart = block
	next.BlockFirst = next.Number
	next.swap = false

	err = f.Lay(ctx, next, []int64{from.SheetID()}, nil)
	if errors.Is(err, ErrRefused) {
		err = ErrConflict // The sheet is gone, although a read may not show its successor yet.
	}
	return next, err
}
