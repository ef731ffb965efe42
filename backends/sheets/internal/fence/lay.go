package fence

import (
	"context"
	"errors"
	"fmt"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/schedule"
)

// First returns the first state of a new fence: its number and its epoch are one above the given
// ones, and its block of ids is free.
func (f *Fence) First(ctx context.Context, number, epoch int64) (State, error) {
	block, err := f.freeBlock(ctx, firstBlock)
	if err != nil {
		return State{}, err
	}
	s := State{Number: number, Epoch: epoch + 1, BlockStart: block, Spreadsheet: f.client.ID(), writer: f.writer}.Next()
	s.BlockFirst = s.Number
	return s, nil
}

// Ours reports whether a sheet with that id may be a fence sheet of this package.
func (f *Fence) Ours(sheetID int64) bool {
	const span = 100_000_000
	return sheetID >= firstSheet && sheetID < firstSheet+span || sheetID >= swapSheet && sheetID < swapSheet+span
}

// Remains returns what can be read of a fence row that [Fence.Decode] refuses. Numbers that cannot
// be read are 0.
func (f *Fence) Remains(view *grid.View) State {
	var s State
	tab := view.Tabs[Title]
	if tab == nil {
		return s
	}
	for i, field := range s.fields() {
		if !field.set(tab.At(2, i)) {
			field.set(0.0)
		}
	}
	if tab.ID > firstSheet {
		s.Epoch = max(s.Epoch, tab.ID-firstSheet)
	}
	return s
}

// Marks returns how many metadata entries of commits there are. No commit has a higher number than
// the last known one plus these.
func (f *Fence) Marks(ctx context.Context) (int64, error) {
	marks, err := f.client.Marks(ctx)
	n := int64(0)
	for _, m := range marks {
		if m.Key == markKey {
			n++
		}
	}
	return n, err
}

// Lay makes the fence sheet of s, which it does not protect, and deletes the sheets old, in one
// batch with requests. If two processes lay a fence at once, one gets [ErrConflict], because both
// need the same ids.
func (f *Fence) Lay(ctx context.Context, s State, old []int64, requests []*sheetsv4.Request) error {
	var batch []*sheetsv4.Request
	for _, id := range old {
		batch = append(batch, grid.DeleteTab(id))
	}
	batch = append(batch, f.sheet(s), newMark(s.BlockStart, s, s.Token), f.row(s))
	batch = append(batch, requests...)
	waits := grid.Backoff().Start()
	for unsure := false; ; unsure = true {
		_, err := f.client.Batch(ctx, batch)
		if err == nil {
			return nil
		}
		failure, _ := errors.AsType[*grid.Failure](err)
		if failure.Kind == grid.Denied && !unsure {
			return fmt.Errorf("%w: %w", ErrDenied, err)
		}
		switch laid, err := f.laid(ctx, s); {
		case laid:
			return nil
		case err == nil:
			return ErrConflict
		case failure.Kind == grid.Refused && !unsure:
			return fmt.Errorf("%w: %w", ErrRefused, failure)
		}
		if delay, _ := waits.Next(err); schedule.Sleep(ctx, delay) != nil {
			return fmt.Errorf("%w: %w", ErrUnknown, err)
		}
	}
}

// laid reports whether the fence of s stands. It returns an error if neither that one nor a later
// one is seen.
func (f *Fence) laid(ctx context.Context, s State) (bool, error) {
	view, err := f.client.Tabs(ctx)
	if err != nil {
		return false, err
	}
	if view.Tabs[Title] == nil {
		return false, ErrMissing
	}
	if view, err = f.client.Read(ctx, Range()); err != nil {
		return false, err
	}
	got, err := f.Decode(view)
	if err != nil {
		return false, err
	}
	if got.Epoch < s.Epoch {
		return false, ErrMissing
	}
	return got.Holds(s.Number, s.Token), nil
}
