package quota

import (
	"context"
	"encoding/json"
	"iter"
	"slices"
)

// record counts the inputs of a key, for the contenders that design their own record.
type record struct {
	Count int
	// Recent has the IDs by which fold finds duplicates.
	Recent []string `json:",omitempty"`
	// Waiting has the entries of projected.Rows that may lack a row.
	Waiting []entry `json:",omitempty"`

	token string
	found map[string]row // The rows that the read has found. It is nil if it has looked for none.
}

func (r record) pending() bool { return len(r.Waiting) > 0 }

func (r record) entries() iter.Seq2[string, entry] {
	return func(yield func(string, entry) bool) {
		for _, e := range r.Waiting {
			if !yield(e.ID, e) {
				return
			}
		}
	}
}

func (r record) waitingIDs() []string {
	var ids []string
	for _, e := range r.Waiting {
		ids = append(ids, e.ID)
	}
	return ids
}

func (r record) hasRow(id string) bool {
	_, exists := r.found[id]
	return exists
}

// withRecent is the step of fold. A caller has one input at a time, so the window has an ID for each.
func (r record) withRecent(in input) (next record, out struct{}, changed bool) {
	if slices.Contains(r.Recent, in.id) {
		return r, out, false
	}

	kept := r.Recent[max(len(r.Recent)-callers, 0):]
	r.Recent = append(slices.Clip(kept), in.id)
	r.Count++
	return r, out, true
}

// withWaiting is the step of projected.Rows.
func (r record) withWaiting(in input) (next record, out struct{}, changed bool) {
	if r.hasRow(in.id) || slices.Contains(r.waitingIDs(), in.id) {
		return r, out, false
	}

	r.Waiting = append(slices.Clip(r.Waiting), entry{ID: in.id, Row: row{r.Count}})
	r.Count++
	return r, out, true
}

func (c *client) read(ctx context.Context, key string) (record, error) {
	body, token, err := c.Get(ctx, key)
	if err != nil || token == "" {
		return record{}, err
	}

	r := record{token: token}
	err = json.Unmarshal(body, &r)
	return r, err
}

// readFor also looks for the rows of ids, which are duplicates, and drops the waiting entries that have a row.
func (c *client) readFor(ctx context.Context, key string, ids []string) (record, error) {
	r, err := c.read(ctx, key)
	if err != nil {
		return record{}, err
	}

	r.found, err = c.Find(ctx, key, append(r.waitingIDs(), ids...))
	r.Waiting = slices.DeleteFunc(r.Waiting, func(e entry) bool { return r.hasRow(e.ID) })
	return r, err
}

func (c *client) commit(ctx context.Context, key string, read, next record) (record, error) {
	body, err := json.Marshal(next)
	if err != nil {
		return record{}, err
	}

	next.token, err = c.Swap(ctx, key, read.token, body, next.pending())
	return next, err
}

// missing needs a request only in a sweeper, whose read has looked for no row.
func (c *client) missing(ctx context.Context, key string, r record) (ids []string, err error) {
	if r.found == nil {
		r.found, err = c.Find(ctx, key, r.waitingIDs())
	}
	return slices.DeleteFunc(r.waitingIDs(), r.hasRow), err
}

func (c *client) clear(ctx context.Context, key string, r record) error {
	_, err := c.commit(ctx, key, r, record{Count: r.Count})
	return err
}
