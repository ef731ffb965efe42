// Package fence makes an atomic batch of spreadsheet edits conditional: the service applies it only
// as the direct successor of the commit that its writer has read.
//
// The Sheets API has no conditional write. But creating a developer metadata entry fails if its ID is in
// use, and the whole batch fails with it. Commits are numbered, and each batch creates the entry whose ID
// belongs to its number. So at most one batch of each number is ever applied, however late it arrives,
// and however often it is sent.
//
// The value of that entry is the commit's random token. A writer that has lost a response reads the entry
// to learn whose commit has the number. If it sees none, it sends a probe: an empty commit with the same
// number. Once the probe is applied, the original batch never can be.
//
// The service does not promise that IDs are unique among concurrent batches. So each commit also keeps the
// fence row that it replaces, which shows afterwards whether that was the row that its writer had read.
package fence

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/schedule"
)

// Fence makes the commits of one spreadsheet. Any number of goroutines may use it, and any number
// of processes may have one.
type Fence struct {
	client    *grid.Client
	writer    string // the prefix of all tokens that this Fence makes
	rollAfter int64  // how many commits one fence sheet takes

	staleWarning sync.Once // logs the first response that is older than its batch

	// Look, if it is set, returns the newest fence row. It saves a request after a conflict, if the owner
	// of the Fence has to read that row then anyway.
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

// Guard returns the requests that let a batch be applied only as the successor of from. They also move
// the current fence row up, and write next below it. They must come first in the batch.
func (f *Fence) Guard(from, next State) []*sheetsv4.Request {
	id := sheetID(from)
	return []*sheetsv4.Request{
		guard(from, next),
		grid.DeleteRows(id, 1, 1),
		grid.AddRows(id, 1),
		grid.Write(id, 2, 0, next.cells()[1:]),
	}
}

// writeRow returns the request that fills a new fence sheet: a header, and the fence row s below it.
func (f *Fence) writeRow(s State) *sheetsv4.Request {
	return grid.Write(sheetID(s), 1, 0, s.cells())
}

// send makes one attempt to send the batch of the commit next. The error is a [*grid.Failure] or [ErrDoubled].
// The view of an applied batch is nil if it is stale.
func (f *Fence) send(ctx context.Context, next State, batch []*sheetsv4.Request, ranges ...string) (*grid.View, error) {
	view, err := f.client.Batch(ctx, batch, append([]string{Range()}, ranges...)...)
	if err != nil {
		return nil, err
	}

	// The batch was applied. Check that no concurrent batch was applied under the same number.
	now, err := f.Decode(view)
	switch {
	case err != nil:
		return view, nil
	case !now.Doubled && now.Number < next.Number:
		// The view is older than the batch, so it proves as little as one that was lost.
		f.staleWarning.Do(func() {
			slog.WarnContext(ctx, "sheets: the response to a write shows old data; run sheetsq probe and report its result", "spreadsheet", f.client.ID())
		})
		return nil, nil
	case now.Doubled || !now.Holds(next.Number, next.Token):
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

// maxUnknownOutcomes is how many copies of a batch may end with an unknown outcome before commit stops resending it.
// The batch itself may be the cause, because the service answers some bad requests with status 500.
const maxUnknownOutcomes = 4

// Commit sends requests as the successor of from, in one batch. If the error is nil they were
// applied, and the view shows the ranges. The view is nil if the response that showed them was
// lost, or is older than the commit.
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

// commit sends batch, which must begin with the guard of next, until its outcome is known or ctx ends. Resending is
// safe, because the guard lets at most one copy be applied.
//
// A failed response can prove only that its own copy was not applied. That decides the commit in one case: the
// first copy was denied access. Every other failure leaves a question open:
//
//   - After a refusal, the batch may be invalid, a rival may have the number, or an earlier copy of this batch may
//     have it. Sending the batch again would not tell these apart, so settle finds out.
//   - After a lost response, a server error or throttling, the copy may have been applied, or may still be. The
//     batch is sent again after a backoff, and a copy that succeeds proves that no other was applied. If the outcome
//     stays unknown, settle decides it with a probe. Throttling does not count towards that limit, because the probe
//     would be throttled too.
func (f *Fence) commit(ctx context.Context, from, next State, batch []*sheetsv4.Request, ranges ...string) (*grid.View, error) {
	backoff := grid.Backoff().Start()
	unknownOutcomes := 0

	for copies := 1; ; copies++ {
		view, err := f.send(ctx, next, batch, ranges...)
		failure, failed := errors.AsType[*grid.Failure](err)
		switch {
		case !failed:
			return view, err
		case ctx.Err() != nil, failure.Kind == grid.Denied && copies > 1:
			// A copy may have been applied, and there is no time or no access left to find out.
			return nil, fmt.Errorf("%w: %w", ErrUnknown, err)
		case failure.Kind == grid.Denied:
			return nil, fmt.Errorf("%w: %w", ErrDenied, err)
		case failure.Kind == grid.Refused:
			return nil, f.settle(ctx, from, next, failure, copies)
		case failure.Kind == grid.Unclear:
			unknownOutcomes++
		}

		if unknownOutcomes == maxUnknownOutcomes || unknownOutcomes > 1 && f.numberIsTaken(ctx, from) {
			return nil, f.settle(ctx, from, next, failure, copies)
		}

		delay, _ := backoff.Next(err)
		if schedule.Sleep(ctx, delay) != nil {
			return nil, fmt.Errorf("%w: %w", ErrUnknown, err)
		}
	}
}

// numberIsTaken reports whether a read shows a commit with the number after that of from. The response to a batch does
// not always say so, because the service may answer a failed guard with status 500.
func (f *Fence) numberIsTaken(ctx context.Context, from State) bool {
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
	if current := tabs.Tabs[Title]; current == nil || current.ID != sheetID(from) {
		return State{}, ErrConflict // Another writer rolled first, or this view is older than from.
	}

	block, err := f.freeBlock(ctx, from.BlockStart+blockSize)
	if err != nil {
		return State{}, err
	}

	// The roll itself uses an ID of the old block. The new block begins with the commit after it.
	next := from.Next()
	next.Epoch = from.Epoch + 1
	next.BlockStart = block
	next.BlockFirst = next.Number + 1

	// The current sheet replaces the previous one. It is kept because its metadata entries reject late batches.
	batch := []*sheetsv4.Request{guard(from, next)}
	if prev := tabs.Tabs[PrevTitle]; prev != nil {
		if prev.ID != sheetID(State{Epoch: from.Epoch - 1}) {
			return State{}, ErrForeign
		}
		batch = append(batch, grid.DeleteTab(prev.ID))
	}
	batch = append(batch, grid.Rename(sheetID(from), PrevTitle))
	batch = append(batch, f.addSheet(next))

	_, err = f.commit(ctx, from, next, append(batch, f.writeRow(next)))
	return next, err
}

// addSheet returns the request that creates the empty fence sheet of s.
func (f *Fence) addSheet(s State) *sheetsv4.Request {
	return grid.AddTab(sheetID(s), Title, 2, columns, true)
}
