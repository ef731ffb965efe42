package sharedkey

import (
	"context"
	"slices"
)

// record is what a fold works on. Its store reads and writes the count together with the rows, as Git does with a commit.
type record struct {
	count int
	token string
	found map[string]int // The rows that the batch's IDs had at the time of the read.
	added []entry
}

// with is the step. It answers an input with its row. No batch has an ID twice, so it does not search r.added.
func (r record) with(id string) (next record, row int, changed bool) {
	row, duplicate := r.found[id]
	if duplicate {
		return r, row, false
	}

	row = r.count
	r.added = append(slices.Clip(r.added), entry{ID: id, Row: row})
	r.count++
	return r, row, true
}

func (c *client) read(ctx context.Context, key string) (record, error) {
	return c.readFor(ctx, key, nil)
}

func (c *client) readFor(ctx context.Context, _ string, ids []string) (r record, err error) {
	err = c.send(ctx, func(s *store) (reply error) {
		r = record{token: s.token, found: s.findLocked(ids)}
		r.count, reply = decodeCount(s.body)
		return reply
	})
	return r, err
}

func (c *client) write(ctx context.Context, _ string, read, next record) (record, error) {
	err := c.send(ctx, func(s *store) (reply error) {
		next.token, reply = s.swapLocked(read.token, encodeCount(next.count), false, next.added)
		return reply
	})
	return next, err
}
