package s3

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/s3/internal/bucket"
	"github.com/goferry/goferry/backends/s3/internal/format"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// RemoveRows implements [durable.Engine].
func (e engine) RemoveRows(ctx context.Context, key string, fence backends.Fence, ids []string) error {
	o := e.of(key)
	removal := removal{objects: o}

	result, err := o.update(ctx, atFence(fence, func(d *draft) error {
		rows, err := o.find(ctx, &d.Head, ids)
		if err != nil {
			return err
		}
		return removal.drop(d, rows)
	}))
	if err != nil {
		return err
	}
	return removal.erase(ctx, result.head)
}

// RemoveUnchanged implements [rowstore.Remover].
func (e engine) RemoveUnchanged(ctx context.Context, rows []rowstore.Row) (removed int, err error) {
	var keys []string
	byKey := map[string][]rowstore.Row{}
	for _, r := range rows {
		if len(byKey[r.Key]) == 0 {
			keys = append(keys, r.Key)
		}
		byKey[r.Key] = append(byKey[r.Key], r)
	}

	counts, err := bucket.Map(keys, func(key string) (int, error) { return e.of(key).removeUnchanged(ctx, byKey[key]) })
	for _, count := range counts {
		removed += count
	}

	if err != nil && len(keys) > 1 { // The other keys may have lost rows.
		return removed, unknown(err)
	}
	return removed, err
}

var errUncounted = errors.New("the rows are removed, but a reply was lost, so they are not counted")

// removeUnchanged compares the rows only once, because in one life of a head a number always means the same row.
func (o objects) removeUnchanged(ctx context.Context, seen []rowstore.Row) (removed int, err error) {
	compared, stored, err := o.readPage(ctx, rowstore.Range{From: seen[0].Seq, To: seen[len(seen)-1].Seq})
	if err != nil {
		return 0, err
	}

	bySeq := make(map[int64]rowstore.Row, len(seen))
	for _, r := range seen {
		bySeq[r.Seq] = r
	}
	unchanged := slices.DeleteFunc(stored, func(r format.Row) bool {
		earlier, wasSeen := bySeq[r.Seq]
		return !wasSeen || earlier.ID != r.ID || !bytes.Equal(earlier.Body, r.Body)
	})
	if len(unchanged) == 0 {
		return 0, nil
	}

	removal := removal{objects: o}
	result, err := o.update(ctx, func(d *draft) error {
		if d.Life != compared.Life {
			return removal.drop(d, nil)
		}
		return removal.drop(d, unchanged)
	})
	if err != nil {
		return 0, err
	}

	err = removal.erase(ctx, result.head)
	if err == nil && result.unproved {
		err = unknown(errUncounted)
	}
	return removal.count, err
}

// removal takes rows out of a head, and only then out of its segments. In the other order, a crash would leave a head
// whose segments lack rows.
type removal struct {
	objects

	count  int   // The rows that the last attempt has dropped.
	before *head // The last head from which an attempt has dropped any.
}

// drop removes rows from d. It returns errUnchanged if they are all gone already.
func (r *removal) drop(d *draft, rows []format.Row) error {
	var dropped []format.Span
	for _, row := range rows {
		if !d.Gone.Has(row.Seq) {
			dropped = append(dropped, format.Span{row.Seq, row.Seq})
		}
	}

	r.count = len(dropped)
	if r.count == 0 {
		return errUnchanged
	}
	r.before = d.base

	d.Gone = d.Gone.With(dropped...)
	d.Tail = slices.DeleteFunc(slices.Clone(d.Tail), func(row format.Row) bool { return d.Gone.Has(row.Seq) })
	d.Parts = slices.DeleteFunc(slices.Clone(d.Parts), func(p format.Part) bool { return d.Gone.Left(p.Rows) == 0 })
	return nil
}

// erase removes from the parts what is gone from the head after.
func (r *removal) erase(ctx context.Context, after *head) error {
	if r.before == nil || r.before.Life != after.Life { // A deletion erases all parts of its life.
		return nil
	}

	withLosses := func(parts []format.Part) []format.Part {
		return slices.DeleteFunc(slices.Clone(parts), func(p format.Part) bool {
			return after.Gone.Left(p.Rows) == r.before.Gone.Left(p.Rows)
		})
	}
	erase := func(p format.Part) error { return r.erasePart(ctx, &after.Head, p) }

	parts := withLosses(r.before.Parts)
	leaves, err := r.leavesOf(ctx, &r.before.Head, parts)
	if errors.Is(err, errMissing) { // Another removal has erased an index, so only a listing finds its segments.
		return notErased("the rows are removed", r.collectParts(ctx))
	}

	if err == nil {
		err = bucket.Each(withLosses(leaves), erase)
	}
	if err == nil {
		err = bucket.Each(slices.DeleteFunc(parts, isSegment), erase)
	}
	return notErased("the rows are removed", err)
}
