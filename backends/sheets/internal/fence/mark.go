package fence

import (
	"context"
	"slices"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// The ids are part of the format.
const (
	// firstSheet + epoch is the id of a fence sheet.
	firstSheet = 1_700_000_000
	// Each epoch has a block of blockSize metadata ids, and the search for a free block begins at firstBlock.
	// Half of a block stays unused, because the fence moves to a new sheet after rollAfter commits.
	firstBlock = 710_000_000
	blockSize  = 2000
	rollAfter  = 1000
	markKey    = "f"
)

// sheetID returns the id of the fence sheet of the epoch of s. Unlike [State.SheetID], it ignores swap fences.
func sheetID(s State) int64 { return firstSheet + s.Epoch }

// SheetID returns the id of the sheet that holds s.
func (s State) SheetID() int64 {
	if s.swap {
		return swapSheet + s.Number
	}
	return sheetID(s)
}

// markID returns the id of the metadata entry that belongs to the commit after s.
func markID(s State) int64 { return s.BlockStart + s.Number + 1 - s.BlockFirst }

// guard returns the request that fails if a commit with the number of next was made before. It puts
// the entry on the sheet of from even if next goes to a new sheet, so that a late writer and a roll
// need the same id.
func guard(from, next State) *sheetsv4.Request { return newMark(markID(from), from, next.Token) }

// newMark returns the request that creates the entry of a commit on the fence sheet of a state.
func newMark(id int64, on State, token string) *sheetsv4.Request {
	return grid.AddMark(id, sheetID(on), markKey, token)
}

// holder returns the token of the commit that follows from, or "" if none is visible.
func (f *Fence) holder(ctx context.Context, from State) (string, error) {
	m, found, err := f.client.Mark(ctx, markID(from))
	switch {
	case err != nil || !found:
		return "", err
	case m.Key != markKey || !m.OnSheet || m.SheetID != sheetID(from):
		return "", ErrForeign
	}
	return m.Value, nil
}

// freeBlock returns the start of the first block, from start on, in which no entry is visible.
func (f *Fence) freeBlock(ctx context.Context, start int64) (int64, error) {
	marks, err := f.client.Marks(ctx)
	if err != nil {
		return 0, err
	}

	for slices.ContainsFunc(marks, func(m grid.Mark) bool { return m.ID >= start && m.ID < start+blockSize }) {
		start += blockSize
	}
	return start, nil
}
