package audit

import (
	"context"
	"iter"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/projected"
)

// pageSize is how many entries of a log, or rows of a view, are compared at a time.
const pageSize = 256

// Entries audits a view with one row per log entry, made by [projected.Tail] or [projected.InTx].
// find looks up the rows of some entries. It returns those that have one, and whether it matches
// what the view would write now. Rebuild writes with the view's own functions. The log is read in
// pages.
//
// Anything else that a [projected.InTx] view writes, such as sums, is not compared, and a repaired
// row would apply it twice: keep such data in a separate view.
//
// If commits keep advancing the checkpoint of such a view, Rebuild locks it and calls find again
// before it writes a page. Commits wait for that call (on SQLite, those of every key), so find must
// only read, and must return soon after its context ends.
//
// Entries panics if find is nil, or if view was made by [projected.Views]: audit its parts
// separately.
func Entries[R backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any](
	store R, view projected.LogView[R, K, ID, backends.Log[S, ID, T]],
	find func(env R, ctx context.Context, key K, entries []backends.At[ID, T]) (map[ID]bool, error),
) View[K, ID] {
	mustBeSingleView("Entries", view.Name, view.Restore != nil)
	mustHaveFind("Entries", find != nil)

	auditor := entryAuditor[R, K, S, ID, T]{store: store, view: view, find: find}
	return View[K, ID]{Compare: auditor.compare, Write: auditor.write}
}

// mustBeSingleView panics unless canRestore is set. A view without a Restore function is one that [projected.Views] has
// joined from several views. The parameters constructor and view are names for the message.
func mustBeSingleView(constructor, view string, canRestore bool) {
	if !canRestore {
		panic("audit: " + constructor + ": the view " + failure.Quote(view) + " cannot restore: take the views that were joined one by one")
	}
}

// mustHaveFind panics unless hasFind is set. The parameter constructor names the function whose find argument is nil.
func mustHaveFind(constructor string, hasFind bool) {
	if !hasFind {
		panic("audit: " + constructor + ": find is nil")
	}
}

// entryAuditor compares and repairs a view with one row per log entry. Its fields are the arguments of [Entries].
// find may modify the slice that it receives, so it always gets a copy. The repairs are in restore.go.
type entryAuditor[R backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any] struct {
	store R
	view  projected.LogView[R, K, ID, backends.Log[S, ID, T]]
	find  func(env R, ctx context.Context, key K, entries []backends.At[ID, T]) (map[ID]bool, error)
}

// compare implements View.Compare. It first reads the checkpoint and the entries that the view has skipped after a
// permanent error, and looks up the rows afterwards.
//
// That order keeps a concurrent projection from looking like damage. A projection writes an entry's row before it moves
// the checkpoint past the entry, or takes the entry off the list of skipped ones. So an entry that was below the
// checkpoint and not skipped must have a row by the time the rows are looked up.
func (a entryAuditor[R, K, S, ID, T]) compare(ctx context.Context, key K) iter.Seq2[backends.Comparison[ID], error] {
	return func(yield func(backends.Comparison[ID], error) bool) {
		var none backends.Comparison[ID]
		log, err := a.store.Read(ctx, key)
		if err != nil {
			yield(none, err)
			return
		}
		checkpoint, _ := log.Mark(a.view.Name)
		skipped, err := a.skippedOffsets(ctx, key, checkpoint)
		if err != nil {
			yield(none, err)
			return
		}

		var counted int64 // Entries before this offset were reported as compared or trimmed.
		for from := log.First; from < log.Len; from += pageSize {
			to := min(from+pageSize, log.Len)
			found, err := a.comparePage(ctx, key, from, to, checkpoint, skipped)
			if err != nil {
				yield(none, err)
				return
			}

			// An entry that was not compared has been trimmed (removed from the start of the log). The first page also
			// counts the trimmed entries before log.First.
			found.Trimmed = int(to-counted) - found.Entries
			counted = to
			if !yield(found, nil) {
				return
			}
		}
	}
}

// skippedOffsets returns the offsets of the entries that the view has skipped. It asks the store only if checkpoint
// says that there are some.
func (a entryAuditor[R, K, S, ID, T]) skippedOffsets(ctx context.Context, key K, checkpoint backends.Mark) (map[int64]bool, error) {
	if checkpoint.Left == 0 {
		return nil, nil
	}

	entries, err := a.store.Left(ctx, key, a.view.Name)
	if err != nil {
		return nil, err
	}

	skipped := make(map[int64]bool, len(entries))
	for _, entry := range entries {
		skipped[entry.Pos] = true
	}
	return skipped, nil
}

// comparePage compares the retained entries with offsets in [from, to) with their rows. The caller has read the
// parameters checkpoint and skipped beforehand. They show whether an entry without a row is still pending or has lost
// its row.
func (a entryAuditor[R, K, S, ID, T]) comparePage(
	ctx context.Context, key K, from, to int64, checkpoint backends.Mark, skipped map[int64]bool,
) (found backends.Comparison[ID], err error) {
	page, err := a.readEntries(ctx, key, from, to)
	if err != nil || len(page) == 0 {
		return found, err
	}
	rows, err := a.find(a.store, ctx, key, slices.Clone(page))
	if err != nil {
		return found, err
	}

	found.Entries = len(page)
	for _, at := range page {
		matches, hasRow := rows[at.ID]
		pending := at.Pos >= checkpoint.Shown || skipped[at.Pos]
		switch {
		case hasRow && matches:
			// The row is correct.
		case hasRow:
			found.Different = append(found.Different, at.ID)
		case pending:
			found.Late = append(found.Late, at.ID)
		default:
			found.Missing = append(found.Missing, at.ID)
		}
	}
	if found.IsRight() {
		return found, nil
	}

	// An operator who deletes the log or drops the view deletes the rows first. Rows that are missing for that reason
	// are not damage, so check that neither has happened since the checkpoint was read.
	return found, a.checkNotReset(ctx, key, checkpoint)
}

// readEntries returns the retained entries of key with offsets in [from, to).
func (a entryAuditor[R, K, S, ID, T]) readEntries(ctx context.Context, key K, from, to int64) ([]backends.At[ID, T], error) {
	var entries []backends.At[ID, T]
	for at, err := range a.store.Entries(ctx, key, from, to) {
		if failure.IsConflict(err) {
			// A concurrent trim has removed the next entry. Start again: Entries then begins at the first retained
			// entry of the range.
			return a.readEntries(ctx, key, from, to)
		}
		if err != nil {
			return nil, err
		}
		entries = append(entries, at)
	}
	return entries, nil
}

// checkNotReset reads the view's checkpoint again, and fails with a conflict if its offset is lower than that of the
// parameter before. A checkpoint goes back when its log is deleted, its view is dropped or a failover loses writes, but
// never through an update.
func (a entryAuditor[R, K, S, ID, T]) checkNotReset(ctx context.Context, key K, before backends.Mark) error {
	log, err := a.store.Read(ctx, key)
	if err != nil {
		return err
	}

	if current, _ := log.Mark(a.view.Name); current.Shown < before.Shown {
		return changedError(key)
	}
	return nil
}
