package expiry

import (
	"context"
	"iter"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/goferry/goferry/backends/durable"
)

// keysPerFlush bounds the keys that share a batch. Old rows may be rare, and a run that is interrupted should still have
// removed most of those that it has found.
const keysPerFlush = 256

// lister returns a page of keys, as an engine's List does.
type lister func(ctx context.Context, from string) (keys []string, next string, err error)

func (r *run) listKeys(ctx context.Context, from string) ([]string, string, error) {
	return r.engine.List(ctx, durable.AllKeys, from)
}

// keyPage is a page of a listing, with its own cursor and that of the next page.
type keyPage struct {
	keys       []string
	from, next string
}

// page shuffles the keys, so that none is always the last, and neighbours that fail do not look like a store that is down.
func (list lister) page(ctx context.Context, from string) (keyPage, error) {
	page := keyPage{from: from}
	err := withRetry(ctx, func() (err error) {
		page.keys, page.next, err = list(ctx, from)
		return err
	})
	if err != nil {
		return keyPage{}, err
	}

	page.keys = shuffled(page.keys)
	return page, nil
}

func shuffled[T any](all []T) []T {
	all = slices.Clone(all)
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// randomPage returns the page of a random key. It has to list them all, because cursors are opaque. If that fails or takes
// half of the time that ctx has left, it chooses among those that it has seen.
func (list lister) randomPage(ctx context.Context) (keyPage, error) {
	began := time.Now()

	page, err := list.page(ctx, "")
	if err != nil {
		return keyPage{}, err
	}

	chosen := page
	seen := len(page.keys)
	for page.next != "" && ctx.Err() == nil {
		if halfTimeIsOver(ctx, began) {
			break
		}

		page, err = list.page(ctx, page.next)
		if err != nil {
			break // The run lists this page again when it gets there.
		}

		seen += len(page.keys)
		if seen > 0 && rand.N(seen) < len(page.keys) {
			chosen = page
		}
	}
	return chosen, nil
}

// pages yields the keys that have a record, from a random page to the end, and then from the beginning up to that page. So
// runs that are always cut short still reach every key in time.
func (r *run) pages(ctx context.Context, list lister) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		start, err := list.randomPage(ctx)
		r.end(err)
		if !r.goesOn(ctx) || !yield(start.keys) {
			return
		}

		inStart := make(map[string]bool, len(start.keys))
		for _, key := range start.keys {
			inStart[key] = true
		}

		wrapped := false
		for from := start.next; from != start.from && r.goesOn(ctx); {
			wrapped = wrapped || from == ""

			page, err := list.page(ctx, from)
			if err != nil {
				r.end(err)
				return
			}

			// New and deleted keys shift the pages, so the cursor of the start may not come again.
			keys := slices.DeleteFunc(page.keys, func(key string) bool { return inStart[key] })
			last := wrapped && (len(keys) < len(page.keys) || page.next == "")
			if !yield(keys) || last {
				return
			}
			from = page.next
		}
	}
}

// visitEach calls visit for each item, which stands for a key, and removes the rows that visit has taken.
func visitEach[T any](ctx context.Context, r *run, items []T, visit func(context.Context, T)) {
	for part := range slices.Chunk(items, keysPerFlush) {
		r.batchBegan = time.Now()
		for _, item := range part {
			if !r.goesOn(ctx) {
				return
			}
			visit(ctx, item)
			r.flushIfLate(ctx)
		}
		r.flush(ctx)
	}
}

// isLate reports whether the deadline of ctx is so near that it might discard the batch.
func (r *run) isLate(ctx context.Context) bool { return halfTimeIsOver(ctx, r.batchBegan) }

func (r *run) flushIfLate(ctx context.Context) {
	if r.isLate(ctx) {
		r.flush(ctx)
		r.batchBegan = time.Now()
	}
}

// halfTimeIsOver reports whether half of the time from began to the deadline of ctx has passed.
func halfTimeIsOver(ctx context.Context, began time.Time) bool {
	deadline, ok := ctx.Deadline()
	return ok && time.Since(began) >= time.Until(deadline)
}
