package mongodb

import (
	"cmp"
	"context"
	"errors"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// logCommit appends entries to a log.
type logCommit struct {
	key    string
	fence  backends.Fence
	state  []byte
	added  []durable.StoredEntry
	group  *updateGroup // Optional: see logUpdate.
	finish logFunc      // Optional. It runs in place of putLog, and must call that.
}

func (e engine) CommitLog(ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	return e.commit(ctx, logCommit{key: key, fence: fence, state: state, added: added, group: e.updates})
}

var errNotReserved = errors.New("the previous log of the key is being deleted")

func (e engine) commit(ctx context.Context, c logCommit) (backends.Fence, []backends.Mark, error) {
	size, err := len(c.state), checkNames(c.key)
	for _, entry := range c.added {
		size, err = size+len(entry.Body), cmp.Or(err, checkNames(entry.ID))
	}
	var stored durable.StoredLog
	u := logUpdate{p: e.partition(c.key)}
	if size <= chunkBytes {
		u.group = c.group
	}
	u.apply = func(ctx context.Context, w *writeSet, l *logState) error {
		err := e.append(ctx, w, l, c)
		stored.Fence, stored.Marks = l.head.Fence, l.publicMarks()
		return err
	}
	if err == nil && c.fence == 0 {
		err = e.createLog(ctx, u)
	} else if err == nil {
		err = e.update(ctx, u)
	}
	if err != nil {
		return 0, nil, err
	}
	return stored.Fence, stored.Marks, nil
}

// createLog reserves the key with an empty head before u reads the registry. A concurrent Register
// therefore either is seen by u, or finds the head and locks it.
func (e engine) createLog(ctx context.Context, u logUpdate) error {
	for {
		if err := e.update(ctx, logUpdate{u.p, e.reserve, e.updates}); err != nil {
			return err
		}
		if err := e.update(ctx, u); !errors.Is(err, errNotReserved) {
			return err
		}
		if err := e.purge(ctx, u.p); err != nil {
			return err
		}
	}
}

func (e engine) reserve(_ context.Context, w *writeSet, l *logState) error {
	if l.head.Doc.Ref.ID == "" {
		w.insert(headDoc{Doc: doc{l.p.head(), []tag{e.logsTag()}}})
	}
	return nil
}

func (e engine) append(ctx context.Context, w *writeSet, l *logState, c logCommit) error {
	switch {
	case l.head.Fence != c.fence:
		return errConflict
	case l.head.Deleted || l.head.Doc.Ref.ID == "":
		return errNotReserved
	case c.fence == 0:
		if err := e.syncMarks(ctx, w, l); err != nil {
			return err
		}
	}
	l.head.Fence, l.head.State = newFence(), c.state
	l.head.Len += int64(len(c.added))
	insertEntries(w, l.p, c.added)
	if c.finish != nil {
		return c.finish(ctx, w, l)
	}
	e.putLog(w, l)
	return nil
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
