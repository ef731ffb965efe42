package mongodb

import (
	"cmp"
	"context"
	"errors"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/stable/hint"
)

// logCommit appends entries to a log.
type logCommit struct {
	key    string
	fence  backends.Fence
	state  []byte
	added  []durable.StoredEntry
	idle   []string // See hint.Commit.
	view   string   // See logUpdate.
	shared bool     // See logUpdate.
	finish logFunc  // Optional. It runs in place of putLog, and must call that.
}

func (e engine) CommitLog(ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	return e.commit(ctx, logCommit{key: key, fence: fence, state: state, added: added, idle: hint.Of(ctx).Idle, shared: true})
}

var (
	errDeleting    = errors.New("the previous log of the key is being deleted")
	errReservation = errors.New("the reservation of the key has changed")
)

// reservation is the lock of an empty head, and the registry as it was read after that.
type reservation struct {
	lock     int64
	registry registryDoc
}

func (e engine) commit(ctx context.Context, c logCommit) (backends.Fence, []backends.Mark, error) {
	size, err := len(c.state), checkNames(c.key)
	for _, entry := range c.added {
		size, err = size+len(entry.Body), cmp.Or(err, checkNames(entry.ID))
	}
	var stored durable.StoredLog
	var reserved reservation
	u := logUpdate{p: e.partition(c.key), view: c.view, stateless: true, shared: c.shared && size <= chunkBytes}
	u.apply = func(ctx context.Context, w *writeSet, l *logState) error {
		err := e.append(ctx, w, l, c, reserved)
		stored.Fence, stored.Marks = l.head.Fence, l.publicMarks()
		return err
	}
	if err == nil && c.fence == 0 {
		err = e.createLog(ctx, u, &reserved)
	} else if err == nil {
		err = e.update(ctx, u)
	}
	if err != nil {
		return 0, nil, err
	}
	return stored.Fence, stored.Marks, nil
}

// createLog reserves the key with an empty head, reads the registry, and then runs u. A concurrent
// Register either is in that registry, or finds the head and changes its lock, which makes u start over.
func (e engine) createLog(ctx context.Context, u logUpdate, reserved *reservation) error {
	reserve := logUpdate{p: u.p, shared: true, apply: func(_ context.Context, w *writeSet, l *logState) error {
		switch {
		case l.head.Fence != 0:
			return errConflict
		case l.head.Deleted:
			return errDeleting
		case l.head.Lock == 0 && l.head.Doc.Ref.ID != "": // An older release has reserved it.
			l.head.Lock = randomID()
			w.put(l.p.head(), l.head)
		case l.head.Lock == 0:
			l.head = headDoc{Doc: doc{l.p.head(), []tag{e.logsTag()}}, Lock: randomID()}
			w.insert(l.head)
		}
		reserved.lock = l.head.Lock
		return nil
	}}
	for {
		err := e.update(ctx, reserve)
		if errors.Is(err, errDeleting) {
			if err = e.purge(ctx, u.p); err == nil {
				continue
			}
		}
		if err == nil {
			reserved.registry, err = latest[registryDoc](ctx, e.DB, e.registry())
		}
		if err == nil {
			err = e.update(ctx, u)
		}
		if !errors.Is(err, errReservation) {
			return err
		}
	}
}

func (e engine) append(ctx context.Context, w *writeSet, l *logState, c logCommit, reserved reservation) error {
	switch {
	case l.head.Fence != c.fence:
		return errConflict
	case c.fence == 0 && l.head.Lock != reserved.lock:
		return errReservation
	case c.fence == 0:
		if err := e.syncMarks(ctx, w, l, reserved.registry); err != nil {
			return err
		}
	}
	l.head.Fence, l.head.State = newFence(), c.state
	l.head.Len += int64(len(c.added))
	insertEntries(w, l.p, c.added)
	for _, view := range c.idle {
		l.advanceOver(view, c.added)
	}
	if c.finish != nil {
		return c.finish(ctx, w, l)
	}
	e.putLog(w, l)
	return nil
}

// advanceOver moves the checkpoint of view over added, unless the view must get earlier entries first.
func (l *logState) advanceOver(view string, added []durable.StoredEntry) (advanced bool) {
	m := l.mark(view)
	if advanced = m != nil && m.Shown == added[0].Pos; advanced {
		m.advance(l.head.Len)
	}
	return advanced
}

// putLog writes the head, and the checkpoints that become pending. It leaves alone those that are
// pending already, so a commit does not wait for a view that is catching up.
func (e engine) putLog(w *writeSet, l *logState) {
	w.put(l.p.head(), l.head)
	for _, m := range l.marks {
		if m.Fence == 0 || !m.listed() && m.Shown < l.head.Len {
			e.putMark(w, l, m)
		}
	}
}
