package kit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/goferry/goferry/failure"
)

// The methods in this file call the user's functions with all rows of a backlog. Like probes, they return a
// *Violation if an answer is false, and otherwise the function's error. law is the one that a false answer breaks.

// strict reports whether the user has set RefuseRow, and so has agreed to what its documentation demands.
func (b *backlog) strict() bool { return b.store.RefuseRow != nil }

// isWhole reports whether view is certain to have every stored row. The user's function may return only a first page,
// but other parts of the test need a page to have writers*each rows.
func (b *backlog) isWhole(view []any) bool { return b.strict() || len(view) < writers*each }

// view reads the view, also when ctx has ended.
func (b *backlog) view(ctx context.Context) ([]any, error) {
	return b.store.readView(context.WithoutCancel(ctx), b.key)
}

// project makes one attempt, as a sweeper does. It returns nil if the record is not pending after it.
func (b *backlog) project(ctx context.Context, law Law) (err error) {
	defer failure.Recover(&err)

	record, err := b.store.ReadFor(ctx, b.key, nil)
	switch {
	case err != nil:
	case !b.store.Pending(record):
	case b.store.Rows == nil:
		err = b.projectAtOnce(ctx, law, record)
	default:
		err = b.projectRows(ctx, law, record)
	}

	// Even an attempt that has failed may have cleared the marker.
	record, readErr := b.store.ReadFor(context.WithoutCancel(ctx), b.key, nil)
	switch {
	case violationIn(err) != nil:
		return err
	case readErr != nil:
		return readErr
	case !b.store.Pending(record):
		return b.checkCleared(ctx, law)
	case err == nil:
		return errLeft
	}
	return err
}

func (b *backlog) checkCleared(ctx context.Context, law Law) error {
	view, err := b.view(ctx)
	if err != nil {
		return err
	}

	if lost := without(b.rows, view); len(lost) > 0 && b.isWhole(view) {
		return broke(law, "the record had %d rows and is not pending any more, but the view lacks %s", len(b.rows), some(lost))
	}
	if distinct(view) < len(view) {
		return broke(Once, "the record had %d rows, and the view has %d, of which %d are different", len(b.rows), len(view), distinct(view))
	}
	return nil
}

func (b *backlog) projectAtOnce(ctx context.Context, law Law, record any) error {
	left, err := b.store.Project(Direct, ctx, b.key, record)
	if err != nil {
		return err
	}

	claimed := without(b.rows, slices.Collect(maps.Keys(left)))
	if absent := b.store.notInView(ctx, b.key, claimed); len(absent) > 0 {
		return broke(law, "Project, or the put that it calls, reported %s as written, which are not in the view", some(absent))
	}
	for _, id := range b.rows {
		if left[id] != nil {
			return left[id]
		}
	}
	return nil
}

func (b *backlog) projectRows(ctx context.Context, law Law, record any) error {
	want := b.store.Want(record)
	named, err := b.store.Rows.Missing(ctx, b.key, record)
	if err != nil {
		return fmt.Errorf("missing failed for %d rows: %w", len(want), err)
	}

	if view, err := b.view(ctx); err == nil && b.isWhole(view) {
		if unnamed := without(want, slices.Concat(named, view)); len(unnamed) > 0 {
			return broke(Absences, "for a record with %d rows, missing left out %s, which are not in the view", len(want), some(unnamed))
		}
	}

	if err := b.put(ctx, law, record, among(want, named)); err != nil {
		return err
	}
	if err := b.store.Rows.Clear(ctx, b.key, record); err != nil {
		return fmt.Errorf("clear failed for %d rows: %w", len(want), err)
	}
	return nil
}

// put gives the rows of ids to one call of the user's put, and compares its answers with the view.
func (b *backlog) put(ctx context.Context, law Law, record any, ids []any) error {
	if len(ids) == 0 {
		return nil
	}

	before, err := b.view(ctx)
	if err != nil {
		return err
	}
	op := b.store.putOp(b.key, record, ids)
	putErr := run(ctx, op)
	if ctx.Err() != nil {
		b.store.awaitRecovery(ctx, b.key)
	}
	after, err := b.view(ctx)
	if err != nil {
		return err
	}

	// A put that is meant for RowsChunked may reject too many rows in any way, but then it writes none.
	unanswered := op.RowErrs() == nil
	if unanswered && (b.strict() || len(after) > len(before)) {
		return broke(PutAnswers, "a put of %d rows wrote %d and ended with: %s", len(ids), len(after)-len(before), firstLine(putErr))
	}

	absent := without(op.rowsWith(noError), after)
	if len(absent) > 0 && (b.isWhole(after) || b.appearsAlone(ctx, record, absent[0], after)) {
		return broke(law, "a put of %d rows returned no error for %s, which are not in the view", len(ids), some(absent))
	}
	if putErr != nil {
		return fmt.Errorf("a put of %d rows failed: %w", len(ids), putErr)
	}
	return nil
}

// appearsAlone tells a row that was not written from one that is beyond the first page of view: only the former is
// added to the view by a put of its own.
func (b *backlog) appearsAlone(ctx context.Context, record, id any, view []any) bool {
	if err := run(context.WithoutCancel(ctx), b.store.putOp(b.key, record, []any{id})); err != nil {
		return false
	}
	now, err := b.view(ctx)
	return err == nil && len(now) > len(view) && slices.Contains(now, id)
}

// violationIn returns the violation that err is, or nil.
func violationIn(err error) *Violation {
	v, _ := errors.AsType[*Violation](err)
	return v
}
