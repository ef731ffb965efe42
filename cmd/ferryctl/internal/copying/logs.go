package copying

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// logs copies the logs of a kind.
type logs struct {
	*Copy
	from, to durable.LogCopier // to is nil if the target keeps no logs.
	// Set by registerViews: the views whose checkpoints are copied, those whose checkpoints are
	// reset, and those that only the target has.
	copied, remade, extra []string
}

// noLogs stands in for a source that cannot keep logs, so that those of the target are deleted.
type noLogs struct{ durable.LogCopier }

func (noLogs) Views(context.Context) ([]string, error) { return nil, nil }

func (noLogs) ListLogs(context.Context, string) ([]string, string, error) { return nil, "", nil }

func (noLogs) ReadLog(context.Context, string, []string) (durable.StoredLog, error) {
	return durable.StoredLog{}, nil
}

func (c *logs) sort() sort {
	s := sort{from: c.from.ListLogs}
	if c.to != nil {
		s.to, s.held, s.remove, s.copier = c.to.ListLogs, c.has, c.delete, c.log
		s.prepare, s.finish = c.registerViews, c.registerRemade
		s.version, s.continued = c.version, c.hasLaterEntries
	}
	return s
}

func (c *logs) has(ctx context.Context, key string) (bool, error) {
	held, err := c.from.ReadLog(ctx, key, nil)
	return held.Fence != 0, err
}

func (c *logs) delete(ctx context.Context, key string) error {
	held, err := c.to.ReadLog(ctx, key, nil)
	if err != nil || held.Fence == 0 {
		return err
	}
	return c.to.DeleteLog(ctx, key, held.Fence)
}

// log copies the entries first, then the marks. Until it does, the views of the target are behind
// and show what they showed before.
func (c *logs) log(key string) func(context.Context) (same bool, err error) {
	checked := int64(-1) // So many entries are the same on both sides. They stay so.
	pages := &pager{from: c.from, to: c.to, key: key, limit: firstPage}
	return func(ctx context.Context) (bool, error) {
		want, err := c.read(ctx, c.from, key)
		if err != nil || want.Fence == 0 { // One that is gone is for the next copy.
			return err == nil, err
		}
		have, err := c.read(ctx, c.to, key)
		if err != nil {
			return false, err
		}
		want.Marks = c.wantedMarks(want, have)
		if checked < 0 && c.Quick {
			checked = have.Len
		}
		err = ErrOther
		if have.Len <= want.Len && have.First <= want.First {
			err = pages.compare(ctx, max(0, checked-1), have.Len, want.First)
		}
		if err == nil && have.isAheadOf(want) {
			err = ErrAhead
		}
		if (errors.Is(err, ErrOther) || errors.Is(err, ErrAhead)) && c.Delete {
			checked = 0
			return false, c.delete(ctx, key)
		}
		if err != nil {
			return false, err
		}
		if have.is(want) {
			c.reportTrimmed(have)
			return true, nil
		}
		checked = have.Len
		for next := have.Len; next < want.Len; checked = next {
			if next, have.Fence, err = c.add(ctx, pages, have.Fence, want, next); err != nil {
				return false, err
			}
		}
		_, err = c.to.RestoreLog(ctx, key, have.Fence, durable.StoredLog{First: want.First, State: notNil(want.State), Marks: want.Marks})
		if err != nil {
			return false, err
		}
		return false, c.move(ctx, key, want)
	}
}

// move gives the target the marks that want has.
func (c *logs) move(ctx context.Context, key string, want log) error {
	have, err := c.read(ctx, c.to, key)
	if err != nil {
		return err
	}
	for _, mark := range have.Marks {
		i := slices.IndexFunc(want.Marks, func(m backends.Mark) bool { return m.View == mark.View })
		if i < 0 {
			continue // A view that only the target has.
		}
		move := backends.Move{Shown: want.Marks[i].Shown, Left: want.left[mark.View]}
		move.Stall, move.Age = want.Marks[i].Stall, backends.KeepAge
		for _, l := range have.left[mark.View] {
			if !slices.ContainsFunc(move.Left, func(left backends.Left) bool { return left.Pos == l.Pos }) {
				move.Done = append(move.Done, l.Pos)
			}
		}
		if err := move.Check(mark); err != nil {
			return err
		}
		if _, err := c.to.MoveMark(ctx, key, mark, move); err != nil {
			return err
		}
	}
	return nil
}

// log is a log without its entries, and what its views leave out.
type log struct {
	durable.StoredLog
	left map[string][]backends.Left
}

// read reads again if a mark has moved before it was known what its view leaves out.
func (c *logs) read(ctx context.Context, e durable.LogCopier, key string) (log, error) {
	for {
		held, err := e.ReadLog(ctx, key, nil)
		held.Marks = slices.DeleteFunc(held.Marks, func(m backends.Mark) bool { return slices.Contains(c.Remade, m.View) })
		l := log{held, map[string][]backends.Left{}}
		for _, m := range held.Marks {
			if m.Left > 0 && err == nil {
				l.left[m.View], err = e.Left(ctx, key, m.View)
			}
		}
		if err != nil || len(l.left) == 0 {
			return l, err
		}
		now, err := e.ReadLog(ctx, key, nil)
		if err != nil || !slices.ContainsFunc(held.Marks, func(m backends.Mark) bool { return !slices.Contains(now.Marks, m) }) {
			return l, err
		}
	}
}

// is reports whether l has all that want has, apart from entries, and fences. It may have more
// views.
func (l log) is(want log) bool {
	return l.First == want.First && l.Len == want.Len && bytes.Equal(l.State, want.State) &&
		!slices.ContainsFunc(want.Marks, func(m backends.Mark) bool {
			return !slices.ContainsFunc(l.Marks, func(ours backends.Mark) bool {
				ours.Fence = m.Fence
				return ours == m && slices.EqualFunc(l.left[m.View], want.left[m.View], sameLeft)
			})
		})
}

func sameLeft(a, b backends.Left) bool {
	return a.Pos == b.Pos && a.Since.UnixMilli() == b.Since.UnixMilli() && a.Tries == b.Tries && a.Cause == b.Cause && a.Parked == b.Parked
}

// add copies a page of entries from the place next on, and compares it. It returns the place after
// it, and the fence of the log. The marks stay as they are, and are behind.
func (c *logs) add(ctx context.Context, pages *pager, fence backends.Fence, want log, next int64) (int64, backends.Fence, error) {
	page, end, err := pages.read(ctx, c.from, next, want.Len, want.First)
	if err != nil {
		return next, 0, err
	}
	if _, forgets := durable.As[durable.Expirer](c.to); !forgets && end != next+int64(len(page)) {
		return next, 0, errors.New("the log has forgotten IDs, and the target is not a durable.Expirer")
	}
	for i := range page {
		page[i].Body = notNil(page[i].Body)
	}
	fence, err = c.to.RestoreLog(ctx, pages.key, fence, durable.StoredLog{First: min(want.First, end), State: notNil(want.State), Found: page})
	if err == nil {
		c.Grow(1)
		defer c.Step()
		err = pages.compare(ctx, next, end, want.First)
	}
	return end, fence, err
}
