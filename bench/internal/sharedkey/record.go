package sharedkey

import "context"

// record is what a fold works on. Its store reads and writes the count together with the rows, as Git does with a commit.
type record struct {
	count   int
	token   string
	pending bool           // Only a WholeRecord sets it.
	found   map[string]int // The rows that the batch's IDs had at the time of the read.
	added   []entry
}

func (r record) isPending() bool { return r.pending }

// with is the step. It answers an input with its row. No batch has an ID twice, so it does not search r.added.
func (r record) with(id string) (next record, row int, changed bool) {
	row, duplicate := r.found[id]
	if duplicate {
		return r, row, false
	}

	row = r.count
	r.added = append(r.added, entry{ID: id, Row: row}) // Each attempt starts with none, so no two share the array.
	r.count++
	return r, row, true
}

func (c *client) read(ctx context.Context, key string) (record, error) {
	return c.readFor(ctx, key, nil)
}

func (c *client) readFor(ctx context.Context, _ string, ids []string) (r record, err error) {
	err = c.send(ctx, func(s *store) (reply error) {
		r = record{token: s.token, pending: s.pending, found: s.findLocked(ids)}
		r.count, reply = decodeCount(s.body)
		return reply
	})
	return r, err
}

// write refuses an input that has a row, because a guessed record cannot show that.
func (c *client) write(ctx context.Context, _ string, read, next record) (record, error) {
	err := c.send(ctx, func(s *store) (reply error) {
		next.token, reply = s.swapLocked(read.token, encodeCount(next.count), next.pending, next.added)
		return reply
	})

	if err == nil {
		c.lastWritten = record{count: next.count, token: next.token}
	}
	return next, err
}

func (c *client) guess(string, []string) (record, bool) { return c.lastWritten, true }

// writePending is the commit of a WholeRecord.
func (c *client) writePending(ctx context.Context, key string, read, next record) (record, error) {
	next.pending = true
	return c.write(ctx, key, read, next)
}
