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

// Remains returns what can still be read of a fence row that [Fence.Decode] rejects. Numbers that cannot
// be read are 0.
func (f *Fence) Remains(view *grid.View) State {
	var s State
	tab := view.Tabs[Title]
	if tab == nil {
		return s
	}

	for i, field := range s.fields() {
		valid := field.set(tab.At(2, i))
		if !valid {
			field.set(0.0)
		}
	}

	if tab.ID > firstSheet {
		s.Epoch = max(s.Epoch, tab.ID-firstSheet)
	}
	return s
}

// Marks returns how many metadata entries of commits there are. No commit has a higher number than
// the last known number plus this count.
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

// Lay creates the fence sheet of s, which it does not protect. The same batch deletes the sheets whose ids are in old,
// and applies requests. If two processes lay a fence at once, one gets [ErrConflict], because both need the same ids.
func (f *Fence) Lay(ctx context.Context, s State, old []int64, requests []*sheetsv4.Request) error {
	var batch []*sheetsv4.Request
	for _, id := range old {
		batch = append(batch, grid.DeleteTab(id))
	}
	batch = append(batch, f.addSheet(s), newMark(s.BlockStart, s, s.Token), f.writeRow(s))
	batch = append(batch, requests...)

	// There is no fence yet on which a probe could commit. So after each failure, a read looks for the new fence. Only
	// the failure of the first copy can prove that nothing was applied.
	backoff := grid.Backoff().Start()
	for resent := false; ; resent = true {
		_, err := f.client.Batch(ctx, batch)
		if err == nil {
			return nil
		}
		failure, _ := errors.AsType[*grid.Failure](err)
		if failure.Kind == grid.Denied && !resent {
			return fmt.Errorf("%w: %w", ErrDenied, err)
		}

		laid, readErr := f.isLaid(ctx, s)
		switch {
		case laid:
			return nil
		case readErr == nil:
			return ErrConflict
		case failure.Kind == grid.Refused && !resent:
			return fmt.Errorf("%w: %w", ErrRefused, failure)
		}

		delay, _ := backoff.Next(err)
		if schedule.Sleep(ctx, delay) != nil {
			return fmt.Errorf("%w: %w", ErrUnknown, err)
		}
	}
}

// isLaid reports whether the current fence row remembers the commit s. It returns an error unless it sees a fence of the
// epoch of s, or of a later one.
func (f *Fence) isLaid(ctx context.Context, s State) (bool, error) {
	view, err := f.client.Tabs(ctx)
	if err != nil {
		return false, err
	}
	if view.Tabs[Title] == nil {
		return false, ErrMissing
	}

	view, err = f.client.Read(ctx, Range())
	if err != nil {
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
