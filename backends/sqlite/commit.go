package sqlite

import (
	"context"
	"errors"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/stable/hint"
)

// logCommit appends entries to a log.
type logCommit struct {
	kind, key string
	fence     backends.Fence
	state     []byte
	added     []durable.StoredEntry
	hints     hint.Commit
	views     []guardedView                 // Each runs if its mark is at the end of the log.
	restore   func(tx *tx, log int64) error // Optional. It may change the marks.
}

// markRow is a mark as the driver returns it. Other types than these are converted through text.
type markRow struct {
	name, stall                       string
	fence, first, shown, missed, flag int64
}

func (r *markRow) columns() []any {
	return []any{&r.name, &r.fence, &r.first, &r.shown, &r.missed, &r.flag, &r.stall}
}

// exists is false for a log without marks, and for the mark of a dropped view.
func (r *markRow) exists() bool { return r.fence != 0 }

func (r *markRow) mark() backends.Mark {
	return backends.Mark{View: r.name, Fence: backends.Fence(r.fence), First: r.first, Shown: r.shown, Left: int(r.missed), Behind: r.flag != 0, Stall: r.stall}
}

// head is what a commit reads of a log.
type head struct {
	id, fence int64
	marks     []backends.Mark
	views     []int64 // The number of each mark's view.
}

// ChecksUnread implements [hint.Checker].
func (engine) ChecksUnread() {}

func (e engine) CommitLog(ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	return e.commitLog(ctx, &logCommit{kind: e.kind, key: key, fence: fence, state: state, added: added, hints: hint.Of(ctx)})
}

func (e engine) CommitLogWith(
	ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry,
	view string, write func(ctx context.Context, tx any) error,
) (backends.Fence, []backends.Mark, error) {
	c := &logCommit{kind: e.kind, key: key, fence: fence, state: state, added: added, hints: hint.Of(ctx)}
	for i, name := range append([]string{view}, c.hints.Views...) {
		c.views = append(c.views, e.guard(ctx, key, name, func(ctx context.Context, tx any) error { return c.hints.Run(ctx, i, write, tx) }))
	}
	return e.commitLog(ctx, c)
}

func (e engine) commitLog(ctx context.Context, c *logCommit) (backends.Fence, []backends.Mark, error) {
	if c.hints.Unread && e.contended(c.key) {
		return 0, nil, classify(errConflict)
	}
	size := len(c.state)
	for _, entry := range c.added {
		size = max(size, len(entry.ID)+len(entry.Body))
	}
	var stored head
	err := e.do(ctx, c.key, size, func(tx *tx) (err error) {
		if stored, err = c.store(tx); err == nil {
			err = c.updateMarks(tx, stored)
		}
		return err
	}, c.views...)
	if err != nil {
		return 0, nil, err // A write whose caller left may still be under way, and set stored.
	}
	return backends.Fence(stored.fence), stored.marks, nil
}

// store writes the state and the entries, and returns the new fence with the unchanged marks.
func (c *logCommit) store(t *tx) (h head, err error) {
	if c.fence == 0 {
		h, err = c.create(t)
	} else {
		h, err = c.update(t)
	}
	if err == nil {
		err = t.append(h.id, c.added)
	}
	if err != nil || c.restore == nil {
		return h, err
	}
	if err := c.restore(t, h.id); err != nil {
		return h, err
	}
	return t.head(c.kind, c.key)
}

func (c *logCommit) create(t *tx) (head, error) {
	if err := t.fenced(insertLog, c.kind, c.key, len(c.added), c.state, leastFence()); err != nil {
		return head{}, err
	}
	if _, err := t.changed(makeMarks, c.kind, c.key, now()); err != nil {
		return head{}, err
	}
	return t.head(c.kind, c.key)
}

func (c *logCommit) update(t *tx) (head, error) {
	h, err := t.head(c.kind, c.key)
	switch {
	case err != nil:
		return h, err
	case h.fence != int64(c.fence):
		return h, errConflict
	}
	for i := 0; c.hints.Unread && i < len(c.added); i++ {
		switch err := t.answer(selectTaken, []any{h.id, c.added[i].ID}, new(int64)); {
		case err == nil:
			return h, errConflict
		case !errors.Is(err, errConflict): // That is no row.
			return h, err
		}
	}
	h.fence = max(h.fence+1, leastFence())
	_, err = t.changed(updateLog, h.id, len(c.added), c.state, h.fence)
	return h, err
}

// head returns the zero value if there is no such log.
func (t *tx) head(kind, key string) (h head, _ error) {
	t.stats.statements.Add(1)
	var view int64
	var row markRow
	err := t.each(selectHead, []any{kind, key}, append([]any{&h.id, &h.fence, &view}, row.columns()...), func() {
		if row.exists() {
			h.marks, h.views = append(h.marks, row.mark()), append(h.views, view)
		}
	})
	return h, err
}

// updateMarks advances the marks that it can, flags the others as behind, and runs the views.
func (c *logCommit) updateMarks(t *tx, h head) error {
	if len(c.added) == 0 { // RestoreLog may add none.
		return nil
	}
	first, end, flag := c.added[0].Pos, c.added[len(c.added)-1].Pos+1, false
	for i := range h.marks {
		m := &h.marks[i]
		if m.Shown != first || !c.advances(m.View) {
			flag = flag || m.Shown < end && (!m.Behind || m.Left > 0) // With skipped entries it may be parked.
			m.Behind = m.Behind || m.Shown < end
			continue
		}
		show := showAll
		if m.Behind {
			show = showAdded
		}
		if _, err := t.changed(show, h.id, h.views[i], end); err != nil {
			return err
		}
		m.Fence, m.Shown, m.Behind, m.Stall = m.Fence+1, end, m.Left > 0, ""
	}
	if flag {
		if _, err := t.changed(markBehind, h.id, now(), end-1); err != nil {
			return err
		}
	}
	for _, view := range c.views {
		if slices.ContainsFunc(h.marks, func(m backends.Mark) bool { return m.View == view.name && m.Shown == end }) {
			if err := view.run(t); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *logCommit) advances(view string) bool {
	return slices.Contains(c.hints.Idle, view) || slices.ContainsFunc(c.views, func(v guardedView) bool { return v.name == view })
}
