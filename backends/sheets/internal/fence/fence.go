// Package fence makes an atomic batch of spreadsheet edits conditional: the service applies it only
// as the direct successor of the commit that its writer has read.
//
// The service has no such condition. But to create a developer metadata entry with an id that is in
// use fails, and with it the whole batch. Commits are numbered, and each batch creates the entry
// whose id belongs to its number. So at most one batch of each number is ever applied, however late
// it arrives, and however often it is sent.
//
// The service does not promise that of batches that race. So each commit also keeps the fence row
// that it replaces, which shows afterwards whether that was the one that its writer had read.
package fence

import (
	"context"
	"errors"
	"fmt"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/schedule"
)

// Fence makes the commits of one spreadsheet. Any number of goroutines may use it, and any number
// of processes may have one.
type Fence struct {
	client    *grid.Client
	writer    string // the beginning of its tokens
	rollAfter int64  // commits

	// Look, if it is set, returns the newest fence row. It is for owners who read that anyway when
	// another commit came first, and saves a request then.
	Look func(context.Context) (State, error)
}

// New returns the fence of the client's spreadsheet. It sends nothing.
func New(client *grid.Client) *Fence {
	return &Fence{client: client, writer: newToken("")[:writerSize], rollAfter: rollAfter}
}

// The errors of a commit.
var (
	// ErrConflict: another commit has the number. This one was not applied, and never will be.
	ErrConflict = errors.New("fence: another commit came first")
	// ErrRefused: the service does not accept the batch. It was not applied, and never will be,
	// because a probe has its number now.
	ErrRefused = errors.New("fence: the service refused the batch")
	// ErrBlocked: the service refused every copy of the batch, and the probe too, so it accepts no
	// commit at all. The batch was not applied, and its number is still free.
	ErrBlocked = errors.New("fence: the service refuses every commit")
	// ErrLost: the service replied to each copy of the batch with a failure of its own. It was not
	// applied, and never will be, as with ErrRefused. But the reason may have passed.
	ErrLost = errors.New("fence: the batch did not get through")
	// ErrDenied: the account may not write the spreadsheet. Nothing was written.
	ErrDenied = errors.New("fence: access denied")
	// ErrDoubled: a commit was applied on top of one that its writer had not read. Either may have
	// overwritten the other.
	ErrDoubled = errors.New("fence: two commits followed the same one")
	// ErrUnknown: the commit may have been applied, or may still be.
	ErrUnknown = errors.New("fence: outcome unknown")
)

// Guard returns the requests that let a batch be applied only as the successor of from, and that
// move the fence row up to make room for next. They must come first in the batch.
func (f *Fence) Guard(from, next State) []*sheetsv4.Request {
	id := sheetID(from)
	return []*sheetsv4.Request{guard(from, next), grid.DeleteRows(id, 1, 1), grid.AddRows(id, 1), grid.Write(id, 2, 0, next.cells()[1:])}
}

func (f *Fence) row(s State) *sheetsv4.Request {
	return grid.Write(sheetID(s), 1, 0, s.cells())
}

// send sends a batch that makes the commit next, once. The error is a [*grid.Failure] or [ErrDoubled].
func (f *Fence) send(ctx context.Context, next State, batch []*sheetsv4.Request, ranges ...string) (*grid.View, error) {
	view, err := f.client.Batch(ctx, batch, append([]string{Range()}, ranges...)...)
	if err != nil {
		return nil, err
	}
	if now, err := f.Decode(view); err == nil && (now.Doubled || !now.Holds(next.Number, next.Token)) {
		return nil, ErrDoubled
	}
	return view, nil
}

// Replay creates the metadata entry of the commit s again, which the service must refuse. s must not
// be the commit of a [Fence.Roll].
func (f *Fence) Replay(ctx context.Context, s State) error {
	_, err := f.client.Repeat(ctx, []*sheetsv4.Request{newMark(markID(s)-1, s, s.Token)})
	return err
}

// suspicious is how many responses in a row may prove nothing before the batch itself is suspected.
const suspicious = 4

// Commit sends requests as the successor of from, in one batch. If the error is nil they were
// applied, and the view shows the ranges. The view is nil if the response that showed them was
// lost.
//
// After a response that does not prove what became of the batch, Commit sends the same bytes again,
// until it knows or ctx ends: at most one copy is ever applied. The error is or wraps
// [ErrConflict], [ErrRefused], [ErrBlocked], [ErrLost], [ErrDenied], [ErrUnknown], [ErrDoubled] or
// [ErrForeign]. Where a response explains it, it also wraps that [*grid.Failure].
func (f *Fence) Commit(ctx context.Context, from, next State, requests []*sheetsv4.Request, ranges ...string) (*grid.View, error) {
	return f.commit(ctx, from, next, append(f.Guard(from, next), requests...), ranges...)
}

// CommitOnce is [Fence.Commit] for requests that are valid only just after a read. It never resends
// them: after a failure it settles the commit, and returns [ErrLost] if it was not applied. That
// error wraps the [*grid.Failure].
func (f *Fence) CommitOnce(ctx context.Context, from, next State, requests []*sheetsv4.Request, ranges ...string) (*grid.View, error) {
	view, err := f.send(ctx, next, append(f.Guard(from, next), requests...), ranges...)
	failure, failed := errors.AsType[*grid.Failure](err)
	switch {
	case !failed:
		return view, err
	case failure.Kind == grid.Denied:
		return nil, fmt.Errorf("%w: %w", ErrDenied, err)
	}
	return nil, f.settle(ctx, from, next, failure, 1)
}

func (f *Fence) commit(ctx context.Context, from, next State, batch []*sheetsv4.Request, ranges ...string) (*grid.View, error) {
	waits := grid.Backoff().Start()
	for tries, unclear := 1, 0; ; tries++ {
		view, err := f.send(ctx, next, batch, ranges...)
		failure, failed := errors.AsType[*grid.Failure](err)
		switch {
		case !failed:
			return view, err
		case ctx.Err() != nil, failure.Kind == grid.Denied && tries > 1:
			return nil, fmt.Errorf("%w: %w", ErrUnknown, err)
		case failure.Kind == grid.Denied:
			return nil, fmt.Errorf("%w: %w", ErrDenied, err)
		case failure.Kind == grid.Refused:
			return nil, f.settle(ctx, from, next, failure, tries)
		case failure.Kind == grid.Unclear:
			unclear++
		}
		if unclear == suspicious || unclear > 1 && f.visible(ctx, from) {
			return nil, f.settle(ctx, from, next, failure, tries)
		}
		if delay, _ := waits.Next(err); schedule.Sleep(ctx, delay) != nil {
			return nil, fmt.Errorf("%w: %w", ErrUnknown, err)
		}
	}
}

// visible reports whether the number after from is seen to be taken. A service that replies with a
// 500 to every bad request would not say so.
func (f *Fence) visible(ctx context.Context, from State) bool {
	token, err := f.holder(ctx, from)
	return err == nil && token != ""
}

// Full reports whether [Fence.Roll] must come before the next commit.
func (f *Fence) Full(s State) bool { return s.swap || s.Number+1-s.BlockFirst >= f.rollAfter }

// Roll moves the fence to a new sheet with a new block of ids, in a commit of its own, and returns
// the state after it. The new sheet is not protected.
func (f *Fence) Roll(ctx context.Context, from State) (State, error) {
	if from.swap {
		return f.convert(ctx, from)
	}
	tabs, err := f.client.Tabs(ctx)
	if err != nil {
		return State{}, err
	}
	if standing := tabs.Tabs[Title]; standing == nil || standing.ID != sheetID(from) {
		return State{}, ErrConflict // Another writer rolled first, or this view is older than from.
	}
	block, err := f.freeBlock(ctx, from.BlockStart+blockSize)
	if err != nil {
		return State{}, err
	}
	next := from.Next()
	next.Epoch, next.BlockStart, next.BlockFirst = from.Epoch+1, block, next.Number+1
	batch := []*sheetsv4.Request{guard(from, next)}
	if prev := tabs.Tabs[PrevTitle]; prev != nil {
		if prev.ID != sheetID(State{Epoch: from.Epoch - 1}) {
			return State{}, ErrForeign
		}
		batch = append(batch, grid.DeleteTab(prev.ID))
	}
	batch = append(batch, grid.Rename(sheetID(from), PrevTitle))
	batch = append(batch, f.sheet(next))
	_, err = f.commit(ctx, from, next, append(batch, f.row(next)))
	return next, err
}

// sheet returns the request that makes the fence sheet of s, without its row.
func (f *Fence) sheet(s State) *sheetsv4.Request {
	return grid.AddTab(sheetID(s), Title, 2, columns, true)
}
