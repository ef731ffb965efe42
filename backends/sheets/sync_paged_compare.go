package sheets

import (
	"context"
	"slices"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

const (
	// rowsPerSecond is the pace at which a large visible sheet is compared with its table.
	rowsPerSecond = 32
	// sliceEvery is how often syncs compare the rows that have become due at that pace.
	sliceEvery = time.Minute
	// maxSliceRows is how many rows one sync compares, however long ago the previous one was.
	maxSliceRows = 8192
	// minCycleRows gives the smallest of the large tables about the compareEvery of a small one.
	minCycleRows = 32_768
	// maxYield is how long a sync of [Queue.Run] compares rows without the callers' part of the quota. It writes only
	// after its comparison, so with a low quota it could otherwise run out of time on every attempt. A page
	// that has waited this long must have enough of its patience left.
	maxYield = time.Minute
)

// prepare does the reads that grow with the table. The caller does not have the turn.
func (c *syncCall) prepare(ctx context.Context) error {
	if !c.shown.done {
		c.shown.ref = c.visibleRef()
		if err := c.queue.scanKeys(ctx, &c.shown); err != nil {
			if isDamage(err) {
				return errShifted // The next turn repairs the sheet, or says what is wrong.
			}
			return err
		}
	}

	var err error
	switch {
	case c.fullFrom > 0:
		err = c.compareRest(ctx)
	case !c.prepared && c.sliceIsDue():
		err = c.compareSlices(ctx)
	}
	if err != nil {
		return err
	}

	err = c.compareKeys(ctx)
	c.prepared = err == nil
	return err
}

// compareRest continues the comparison of all rows.
func (c *syncCall) compareRest(ctx context.Context) error {
	for c.fullFrom <= len(c.shown.keys) {
		next, err := c.comparePage(ctx, c.fullFrom, len(c.shown.keys))
		if err != nil {
			return err
		}
		c.fullFrom = next
	}
	c.fullFrom, c.compared = 0, time.Now().Unix()
	return nil
}

// compareSlices compares the rows whose time has come since c.compared.
//
// The clock runs through the rows again and again: each second stands for rowsPerSecond of them. So the time in the
// stored cursor says where to go on, also to another process or after a restart. The length of the cycle is a power of
// two, because one that changed with every insert would make the position jump.
func (c *syncCall) compareSlices(ctx context.Context) error {
	cycleRows := int64(minCycleRows)
	for cycleRows < int64(len(c.shown.keys)) {
		cycleRows *= 2
	}
	cycle := cycleRows / rowsPerSecond

	// Skipping whole cycles keeps the position. One is left, so that every row is still due.
	now := time.Now().Unix()
	c.compared = min(max(0, c.compared), now)
	c.compared += max(0, (now-c.compared)/cycle-1) * cycle

	for allowed := int64(maxSliceRows / rowsPerSecond); c.compared < now && allowed > 0; {
		second := c.compared % cycle
		seconds := min(now-c.compared, cycle-second)
		first := int(second*rowsPerSecond) + 1
		if first <= len(c.shown.keys) {
			seconds = min(seconds, allowed)
			allowed -= seconds
		}

		last := min(int((second+seconds)*rowsPerSecond), len(c.shown.keys))
		for at := max(2, first); at <= last; {
			next, err := c.comparePage(ctx, at, last)
			if err != nil {
				return err
			}
			at = next
		}
		c.compared += seconds
	}
	return nil
}

// comparePage marks the visible rows that differ from the table as due. It reads from the row first towards the row
// last, and returns the row below those that it has read.
func (c *syncCall) comparePage(ctx context.Context, first, last int) (int, error) {
	last = min(last, first+c.visibleSizer.rows()-1)
	tab, err := c.queue.readSpan(ctx, c.view.tab.Title, grid.Formulas, first, last)
	if err != nil {
		return 0, err
	}
	visible := c.visibleTable(tab, rowSpans{{first, last}})
	if visible == nil {
		return 0, errShifted
	}

	f, err := c.fetchCanonical(ctx, slices.Sorted(slices.Values(c.shown.keys[first-1:last])))
	if err != nil {
		return 0, err
	}
	visible.show(f.table())
	for _, row := range visible.order {
		if row.write != nil || row.gone {
			c.due[visible.keyAsRead(row)] = true
		}
	}
	return last + 1, nil
}

// fetchCanonical reads the table's rows with these keys, each as of any recent commit. A row that changes meanwhile
// becomes due through its task. Reading it again would never end if another changes during each wait for the quota.
func (c *syncCall) fetchCanonical(ctx context.Context, keys []string) (*rowFetch, error) {
	st, err := c.queue.newest(ctx, func(st *state) bool { return time.Since(st.receivedAt) < sliceEvery })
	if err != nil {
		return nil, err
	}

	f := c.newFetch(keys)
	f.mayBeStale = true
	err = c.queue.fetch(ctx, st, f, func() bool { return f.complete })
	c.canonicalSizer = f.sizer
	return f, err
}

// compareKeys marks the keys as due that only one sheet has, or that the visible one repeats.
func (c *syncCall) compareKeys(ctx context.Context) error {
	f, err := c.fetchCanonical(ctx, nil)
	if err != nil {
		return err
	}

	isShown := make([]bool, f.places.last()+1) // by row of the canonical sheet
	for _, key := range c.shown.keys {
		if key == "" {
			continue
		}
		at := f.places.at(key)
		if at == 0 || isShown[at] {
			c.due[key] = true
		}
		isShown[at] = true
	}
	for at := 2; at < len(isShown); at++ {
		if !isShown[at] {
			c.due[f.places.key(at)] = true
		}
	}
	delete(c.due, "")
	return nil
}
