// Package importer books the lines of a file or a topic in each account's order, through outages and restarts.
//
// Each line ends up with a row, or is set aside. A restarted reader tries the lines of its last chunk again, except those
// that it has set aside. A second reader of the same source is safe until it falls 256 rejections of an account behind the
// first. If the outbox has a Window, that must hold an account's lines of a whole chunk.
//
// A key that keeps failing holds up the import, and a panic of the step ends it. A failover to an asynchronous standby can lose
// lines whose offset is saved. Go back to an offset from before the loss before you read on, or later lines overtake them.
package importer

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

// Lanes carry lines to [Write] in a program that wires the pipeline by hand.
type Lanes = *ferry.Ferry[string, Line, outbox.Outcome[Entry]]

// submitter is the result of [outbox.Open], or [Lanes].
type submitter interface {
	SubmitInOrder(ctx context.Context, lines []Line) ([]outbox.Outcome[Entry], []error)
}

// Source is a file, or a partition of a topic. After a restart it begins at the saved offset.
type Source interface {
	// Next returns the next chunk, or io.EOF if there is none.
	Next(ctx context.Context) ([]Line, error)
	// SetAside durably keeps a line that the step has rejected, or that cannot be stored.
	SetAside(ctx context.Context, line Line, cause error) error
	// NotAside returns those lines of chunk that have never been set aside, in their order.
	NotAside(ctx context.Context, chunk []Line) ([]Line, error)
	// SaveOffset stores the position after the last chunk.
	SaveOffset(ctx context.Context) error
}

// Run imports the rest of source through an open outbox, or through [Lanes]. It waits for the end of an outage, and returns
// early only if ctx ends, source fails, or a retry cannot help.
//
// After an error, move source back to the saved offset before you call Run again. A client of a broker does not do that by
// itself: it returns the next chunk, whose offset would be saved although the failed chunk is incomplete.
func Run(ctx context.Context, lanes submitter, source Source) error {
	for {
		chunk, err := source.Next(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}

		// The lines behind one that was set aside may be booked already.
		if chunk, err = source.NotAside(ctx, chunk); err != nil {
			return err
		}
		for _, part := range partsOf(chunk) {
			if err := importChunk(ctx, lanes, source, part); err != nil {
				return err
			}
		}
		if err := source.SaveOffset(ctx); err != nil {
			return err
		}
	}
}

// remembered is how many rejections an outbox repeats for a key.
const remembered = 256

// partsOf divides chunk so that an account's rejections are set aside before the outbox can forget them.
func partsOf(chunk []Line) (parts [][]Line) {
	seen := map[string]int{}
	for _, line := range chunk {
		n := seen[line.Account] / remembered
		seen[line.Account]++

		if n == len(parts) {
			parts = append(parts, nil)
		}
		parts[n] = append(parts[n], line)
	}
	return parts
}

func importChunk(ctx context.Context, lanes submitter, source Source, chunk []Line) error {
	size := len(chunk)
	for len(chunk) > 0 {
		outcomes, errs := lanes.SubmitInOrder(ctx, chunk[:size])

		var failed []Line
		for i, err := range errs {
			cause := cmp.Or(err, outcomes[i].Result.Rejection)
			if err != nil && !failure.IsBadInput(err) {
				failed = append(failed, chunk[i])
			} else if cause != nil {
				if err := source.SetAside(ctx, chunk[i], cause); err != nil {
					return err
				}
			}
		}
		chunk = append(failed, chunk[size:]...)

		switch {
		case len(failed) < size: // Some are done, so go on with the rest.
			size = len(chunk)
		case size > 1: // An error that several lines share does not say which one is bad, so send the first alone.
			size = 1
		case failure.IsPermanent(errs[0]) && failure.IsNotWritten(errs[0]):
			return errs[0]
		default:
			slog.Warn("the import is waiting", "error", errs[0])
			if err := schedule.Pause(ctx, time.Second); err != nil {
				return err
			}
		}
	}
	return nil
}
