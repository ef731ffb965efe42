package audit

import (
	"context"
	"iter"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/service/envelope"
)

// errForgotten is the permanent error for rows that were not removed, because retention may have removed their entries
// from the log. Such rows look like orphans (rows that never had an entry), but may be correct.
var errForgotten = failure.New("audit: retention may have removed the entry, so its row is kept")

// Orphans extends view, made by [Entries], to also find rows that have no log entry. rows yields
// the IDs of a key's rows, in any order. remove removes rows, and may be nil. If an entry is
// committed while its old row is removed, the row is written again.
//
// Do not look for orphans while logs are being deleted: the log decides which rows belong.
//
// Retention removes the IDs of a service, so a row without one may be correct, and the only copy.
// Orphans therefore skips the trimmed keys of a service, and all keys if view was made by [Service] from
// a definition with [goferry.Retention].IDs. It never removes the rows of such a view's key that has no log.
func Orphans[R backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any](
	store R, view View[K, ID],
	rows func(env R, ctx context.Context, key K) iter.Seq2[ID, error],
	remove func(env R, ctx context.Context, key K, ids []ID) error,
) View[K, ID] {
	if rows == nil {
		panic("audit: Orphans: rows is nil")
	}

	auditor := orphanAuditor[R, K, S, ID, T]{store: store, base: view, listRows: rows, removeRows: remove}
	view.Compare = auditor.compare
	if remove != nil {
		view.Remove = auditor.remove
	}
	return view
}

// orphanAuditor finds and removes the rows that have no log entry. Its fields are the arguments of [Orphans].
type orphanAuditor[R backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any] struct {
	store      R
	base       View[K, ID] // Compares and writes the rows that do have an entry.
	listRows   func(env R, ctx context.Context, key K) iter.Seq2[ID, error]
	removeRows func(env R, ctx context.Context, key K, ids []ID) error
}

// compare implements View.Compare. It yields the differences that the base view finds, and then the orphans.
func (a orphanAuditor[R, K, S, ID, T]) compare(ctx context.Context, key K) iter.Seq2[backends.Comparison[ID], error] {
	return func(yield func(backends.Comparison[ID], error) bool) {
		for found, err := range a.base.Compare(ctx, key) {
			if !yield(found, err) || err != nil {
				return
			}
		}

		for ids, err := range inPages(a.listRows(a.store, ctx, key)) {
			if err != nil {
				yield(backends.Comparison[ID]{}, err)
				return
			}

			// The log is read after the rows. An entry is committed before its row is written, so a concurrent
			// commit cannot make its row look like an orphan.
			rows, err := a.classify(ctx, key, ids)
			if !yield(backends.Comparison[ID]{Orphaned: rows.orphaned}, err) || err != nil {
				return
			}
		}
	}
}

// remove implements View.Remove. It checks again that the rows have no log entry. If retention may have removed the
// entry of any of the rows, it keeps them all.
func (a orphanAuditor[R, K, S, ID, T]) remove(ctx context.Context, key K, ids []ID) (map[ID]error, error) {
	before, err := a.classify(ctx, key, ids)
	if err != nil {
		return nil, err
	}
	keyMayBeRemoved := before.noLog && a.base.ofService
	idsMayBeForgotten := len(before.inLog)+len(before.orphaned) < len(ids)
	if keyMayBeRemoved || idsMayBeForgotten {
		return nil, errForgotten
	}

	if len(before.orphaned) > 0 {
		if err := a.removeRows(a.store, ctx, key, before.orphaned); err != nil {
			return nil, err
		}
	}

	// An entry with one of the IDs may have been committed meanwhile. If the projection of that entry found the old row
	// just before the removal, the projection wrote nothing. The row must then be written here.
	after, err := a.classify(ctx, key, ids)
	if err != nil || len(after.inLog) == 0 {
		return nil, err
	}
	return a.base.Write(ctx, key, after.inLog)
}

// classifiedRows says how some rows of a view relate to their log. A row is in neither list if the log lacks its ID
// and retention may have removed that ID.
type classifiedRows[ID comparable] struct {
	inLog    []ID // The log has an entry with the row's ID.
	orphaned []ID // The log has never had such an entry.
	noLog    bool // The key has no log.
}

// classify looks up the IDs of rows in the log of key.
func (a orphanAuditor[R, K, S, ID, T]) classify(ctx context.Context, key K, ids []ID) (rows classifiedRows[ID], err error) {
	log, err := a.store.ReadFor(ctx, key, ids)
	if err != nil {
		return rows, err
	}

	// Only a service has a checkpoint for messages. So that checkpoint identifies a service's log even if a.base was
	// not made by [Service], and does not have ofService set.
	_, sendsMessages := log.Mark(envelope.MessagesView)
	ofService := a.base.ofService || sendsMessages
	// Retention removes an ID only after it has trimmed the entry, so a log that starts at offset 0 should have every
	// ID. But retention may also remove a whole key, and a new log of that key starts at 0 again. So the offset proves
	// nothing if the policy is known to remove IDs.
	trimmedByService := ofService && log.First != 0
	hasEveryID := !a.base.forgetsIDs && !trimmedByService

	rows.noLog = log.Len == 0
	for _, id := range ids {
		if _, ok := log.Find(id); ok {
			rows.inLog = append(rows.inLog, id)
		} else if hasEveryID {
			rows.orphaned = append(rows.orphaned, id)
		}
	}
	return rows, nil
}

// inPages yields the values of a sequence in slices of at most pageSize. At an error it drops the unfinished page,
// yields the error and stops.
func inPages[T any](values iter.Seq2[T, error]) iter.Seq2[[]T, error] {
	return func(yield func([]T, error) bool) {
		var page []T
		for value, err := range values {
			if err != nil {
				yield(nil, err)
				return
			}

			page = append(page, value)
			if len(page) < pageSize {
				continue
			}
			if !yield(page, nil) {
				return
			}
			page = nil
		}

		if len(page) > 0 {
			yield(slices.Clip(page), nil)
		}
	}
}
