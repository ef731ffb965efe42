package s3

import (
	"context"
	"slices"
	"strings"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3/internal/format"
)

// FindRows implements [durable.RowFinder].
func (e engine) FindRows(ctx context.Context, key string, ids []string) ([]durable.StoredRow, error) {
	_, rows, err := e.of(key).lookUp(ctx, ids)
	return storedRows(rows), err
}

// Present implements [durable.Engine].
func (e engine) Present(ctx context.Context, key string, ids []string) (present []string, err error) {
	_, rows, err := e.of(key).lookUp(ctx, ids)
	for _, r := range rows {
		present = append(present, r.ID)
	}
	return present, err
}

// Put implements [durable.Engine].
func (e engine) Put(ctx context.Context, key string, rows []durable.StoredRow) error {
	if err := checkSize(len(key)); err != nil {
		return err
	}
	writes, err := splitRows(rows)
	if err != nil {
		return err
	}

	o := e.of(key)
	for _, some := range writes {
		add := o.adding(ctx, some)

		_, err := o.update(ctx, func(d *draft) error {
			d.Key = strings.Clone(key)
			return add(d)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func storedRows(rows []format.Row) (stored []durable.StoredRow) {
	for _, r := range rows {
		stored = append(stored, durable.StoredRow{ID: r.ID, Body: r.Body})
	}
	return stored
}

func sizeOfRows(rows ...durable.StoredRow) (size int) {
	for _, r := range rows {
		size += len(r.ID) + len(r.Body)
	}
	return size
}

// splitRows divides rows among as few writes as their size allows. There is always at least one.
func splitRows(rows []durable.StoredRow) (writes [][]durable.StoredRow, err error) {
	first, size := 0, 0
	for i, r := range rows {
		if err := checkSize(sizeOfRows(r)); err != nil {
			return nil, err
		}

		if size+sizeOfRows(r) > maxValueBytes {
			writes = append(writes, rows[first:i])
			first, size = i, 0
		}
		size += sizeOfRows(r)
	}
	return append(writes, rows[first:]), nil
}

// lookUp returns the current head, and its rows that have one of ids.
func (o objects) lookUp(ctx context.Context, ids []string) (*head, []format.Row, error) {
	return reading(ctx, o, func(h *head) ([]format.Row, error) { return o.find(ctx, &h.Head, ids) })
}

// find returns the rows of h that have one of ids. Once the indexes are in the cache, a new ID costs no request.
func (o objects) find(ctx context.Context, h *format.Head, ids []string) ([]format.Row, error) {
	if len(ids) == 0 {
		return nil, nil
	}

	indexes, err := o.indexesOf(ctx, h, h.Parts)
	if err != nil {
		return nil, err
	}

	wanted := make(map[string]bool, len(ids))
	var candidates []format.Part
	for _, id := range ids {
		wanted[id] = true

		digest := format.DigestOf(id)
		for _, index := range indexes {
			for p := range index.Candidates(digest) {
				if h.Gone.Left(p.Rows) > 0 && !slices.Contains(candidates, p) {
					candidates = append(candidates, p)
				}
			}
		}
	}
	return o.rowsIn(ctx, h, candidates, func(r format.Row) bool { return wanted[r.ID] })
}

// adding returns a change that only adds rows.
func (o objects) adding(ctx context.Context, rows []durable.StoredRow) func(*draft) error {
	return func(d *draft) error {
		added, err := o.addRows(ctx, d, rows)
		if err == nil && added == 0 {
			return errUnchanged
		}
		return err
	}
}

// addRows appends those of rows to d that it lacks. It first seals a full tail, so a segment never has a row that was not
// committed.
func (o objects) addRows(ctx context.Context, d *draft, rows []durable.StoredRow) (added int, err error) {
	ids := make([]string, len(rows))
	for i, r := range rows {
		ids[i] = r.ID
	}

	found, err := o.find(ctx, &d.Head, ids)
	if err != nil {
		return 0, err
	}
	present := make(map[string]bool, len(rows))
	for _, r := range found {
		present[r.ID] = true
	}

	var fresh []format.Row
	for _, r := range rows {
		if !present[r.ID] {
			present[r.ID] = true
			d.Last++
			fresh = append(fresh, format.Row{Seq: d.Last, ID: strings.Clone(r.ID), Body: r.Body})
		}
	}

	isWritten := len(fresh) > 0 || d.Fence != d.base.Fence
	if isWritten && format.SizeOf(d.Tail) >= o.segmentBytes {
		if err := o.seal(ctx, d); err != nil {
			return 0, err
		}
	}

	d.Tail = slices.Concat(d.Tail, fresh)
	return len(fresh), nil
}
