package outbox

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/blame"
)

// errChangedSince makes the fold read again, because what could not be decoded has been repaired or removed.
var errChangedSince = &backends.Error{Op: "read", Class: backends.ErrConflict}

// explainUndecodable returns the true error for a read of ids that has met something undecodable. A table does not say which row it
// cannot decode, so that read calls every ID of its request accepted. That is false of an input that only names such a row.
func (p *referrer[S, I, Row]) explainUndecodable(table Table[Row], ctx context.Context, key string, ids []string) error {
	record, recordErr := p.read(table, ctx, key)
	if isTransient(recordErr) {
		return recordErr
	}

	withRows, undecodable, err := p.findUpToUndecodable(table, ctx, key, ids)
	if isTransient(err) {
		return err
	}
	accepted := slices.Concat(withRows, record.outbox.ids(), blame.AcceptedIDs[string](recordErr))

	switch {
	case recordErr != nil:
		return blame.Accepted(accepted, recordErr)
	case undecodable == "":
		return errChangedSince
	}

	// The inputs that neither have nor name this ID can succeed.
	err = fmt.Errorf("outbox: the row with the ID %v: %w", failure.Quote(undecodable), err)
	return blame.Accepted(accepted, &blame.SplitError{Err: err})
}

// findUpToUndecodable returns those of ids that have a row, up to and including the first whose row cannot be decoded, and the
// error for that one. The fold puts the inputs' own IDs first, so withRows has one of those if any has a row.
func (p *referrer[S, I, Row]) findUpToUndecodable(
	table Table[Row], ctx context.Context, key string, ids []string,
) (withRows []string, undecodable string, err error) {
	for size := len(ids); len(ids) > 0; size = min(size, len(ids)) {
		found, err := p.findAll(table, ctx, key, slices.Clone(ids[:size]))

		switch {
		case err == nil:
			withRows = slices.AppendSeq(withRows, maps.Keys(found))
			ids = ids[size:]
		case isTransient(err):
			return withRows, "", err
		case size > 1:
			size = (size + 1) / 2
		case errors.Is(err, backends.ErrUndecodable):
			return append(withRows, ids[0]), ids[0], err
		default: // No row can have this ID.
			ids = ids[1:]
		}
	}
	return withRows, "", nil
}
