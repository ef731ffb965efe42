package audit

import (
	"context"
	"iter"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/projected"
)

// pageSize is how many entries of a log are compared at a time.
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
	mustBeSingle("Entries", view.Name, view.Restore == nil, find == nil)
	l := entries[R, K, S, ID, T]{store, view, find}
	return View[K, ID]{Compare: l.compare, Write: l.write}
}

func mustBeSingle(function, view string, joined, noFind bool) {
	switch {
	case joined:
		panic("audit: " + function + ": the view " + failure.Quote(view) + " cannot restore: take the views that were joined one by one")
	case noFind:
		panic("audit: " + function + ": find is nil")
	}
}

type entries[R backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any] struct {
	store R
	view  projected.LogView[R, K, ID, backends.Log[S, ID, T]]
	find  func(env R, ctx context.Context, key K, entries []backends.At[ID, T]) (map[ID]bool, error)
}

// compare relies on the order of things. A row is there before the mark moves over it, and when it stops
// being left out. So what the view showed and had not left out before its rows are looked for has a row.
func (l entries[R, K, S, ID, T]) compare(ctx context.Context, key K) iter.Seq2[backends.Comparison[ID], error] {
	return func(yield func(backends.Comparison[ID], error) bool) {
		log, err := l.store.Read(ctx, key)
		if err != nil {
			yield(backends.Comparison[ID]{}, err)
			return
		}
		mark, _ := log.Mark(l.view.Name)
		left, err := l.left(ctx, key, mark)
		counted := int64(0) // Entries before this offset were reported as compared or trimmed.
		for from := log.First; from < log.Len && err == nil; from += pageSize {
			var part backends.Comparison[ID]
			to := min(from+pageSize, log.Len)
			part, err = l.page(ctx, key, from, to, mark, left)
			part.Trimmed, counted = int(to-counted)-part.Entries, to
			if err == nil && !yield(part, nil) {
				return
			}
		}
		if err != nil {
			yield(backends.Comparison[ID]{}, err)
		}
	}
}

// left returns the places of the entries that the view has left out.
func (l entries[R, K, S, ID, T]) left(ctx context.Context, key K, mark backends.Mark) (map[int64]bool, error) {
	if mark.Left == 0 {
		return nil, nil
	}
	all, err := l.store.Left(ctx, key, l.view.Name)
	left := make(map[int64]bool, len(all))
	for _, entry := range all {
		left[entry.Pos] = true
	}
	return left, err
}

func (l entries[R, K, S, ID, T]) page(ctx context.Context, key K, from, to int64, mark backends.Mark, left map[int64]bool) (part backends.Comparison[ID], err error) {
	var page []backends.At[ID, T]
	for at, err := range l.store.Entries(ctx, key, from, to) {
		if failure.IsConflict(err) { // The log was trimmed meanwhile, and begins later now.
			return l.page(ctx, key, from, to, mark, left)
		}
		if err != nil {
			return part, err
		}
		page = append(page, at)
	}
	if len(page) == 0 {
		return part, nil
	}
	shown, err := l.find(l.store, ctx, key, slices.Clone(page))
	if err != nil {
		return part, err
	}
	part.Entries = len(page)
	for _, at := range page {
		right, there := shown[at.ID]
		switch {
		case there && !right:
			part.Different = append(part.Different, at.ID)
		case there:
		case at.Pos >= mark.Shown || left[at.Pos]:
			part.Late = append(part.Late, at.ID)
		default:
			part.Missing = append(part.Missing, at.ID)
		}
	}
	if part.IsRight() {
		return part, nil
	}
	// Somebody who deletes the log or drops the view has deleted its rows before.
	log, err := l.store.Read(ctx, key)
	if now, _ := log.Mark(l.view.Name); err == nil && now.Shown < mark.Shown {
		err = changed(key)
	}
	return part, err
}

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
	// split returns those of ids that the log has, and those that it has never had.
	split := func(ctx context.Context, key K, ids []ID) (held, orphaned []ID, length int64, err error) {
		log, err := store.ReadFor(ctx, key, ids)
		if err != nil {
			return nil, nil, 0, err
		}
		_, sends := log.Mark(envelope.MessagesView)
		ofService := view.ofService || sends
		for _, id := range ids {
			if _, ok := log.Find(id); ok {
				held = append(held, id)
			} else if !view.forgets && (!ofService || log.First == 0) {
				orphaned = append(orphaned, id)
			}
		}
		return held, orphaned, log.Len, nil
	}
	entries := view.Compare
	view.Compare = func(ctx context.Context, key K) iter.Seq2[backends.Comparison[ID], error] {
		return func(yield func(backends.Comparison[ID], error) bool) {
			for part, err := range entries(ctx, key) {
				if !yield(part, err) || err != nil {
					return
				}
			}
			for page, err := range pages(rows(store, ctx, key)) {
				var found backends.Comparison[ID]
				if err == nil { // The log is read after the rows: an entry is there before its row.
					_, found.Orphaned, _, err = split(ctx, key, page)
				}
				if !yield(found, err) || err != nil {
					return
				}
			}
		}
	}
	if remove == nil {
		return view
	}
	view.Remove = func(ctx context.Context, key K, ids []ID) (map[ID]error, error) {
		held, orphaned, length, err := split(ctx, key, ids)
		if err == nil && (length == 0 && view.ofService || len(held)+len(orphaned) < len(ids)) {
			err = errForgotten
		}
		if err == nil && len(orphaned) > 0 {
			err = remove(store, ctx, key, orphaned)
		}
		if err != nil {
			return nil, err
		}
		// A projection may have found the row of an entry that has come meanwhile, before it was removed.
		held, _, _, err = split(ctx, key, ids)
		if err != nil || len(held) == 0 {
			return nil, err
		}
		return view.Write(ctx, key, held)
	}
	return view
}

// pages yields what all yields in slices.
func pages[T any](all iter.Seq2[T, error]) iter.Seq2[[]T, error] {
	return func(yield func([]T, error) bool) {
		var page []T
		for v, err := range all {
			if err != nil {
				yield(nil, err)
				return
			}
			if page = append(page, v); len(page) == pageSize {
				if !yield(page, nil) {
					return
				}
				page = nil
			}
		}
		if len(page) > 0 {
			yield(slices.Clip(page), nil)
		}
	}
}
