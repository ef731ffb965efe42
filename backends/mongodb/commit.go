package mongodb

import (
	"context"
	"errors"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/base/hint"
)

// logCommit is a request to append entries to a log.
type logCommit struct {
	key    string
	fence  backends.Fence // The fence that the log must have, or 0 to create the log.
	state  []byte
	added  []durable.StoredEntry
	idle   []string // The views whose checkpoints may advance with the commit: see hint.Commit.
	view   string   // See logUpdate.
	shared bool     // See logUpdate.
	finish logFunc  // Optional. It runs in place of putLog, and must call that.
}

func (e engine) CommitLog(ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	return e.commit(ctx, logCommit{key: key, fence: fence, state: state, added: added, idle: hint.Of(ctx).Idle, shared: true})
}

// createLog handles these errors, so they never reach a caller.
var (
	errDeleting    = errors.New("the previous log of the key is being deleted")
	errReservation = errors.New("the reservation of the key has changed")
)

// reservation is what the first commit of a log relies on: the lock value of the key's empty head, and the registry as
// it was read after that head was stored.
type reservation struct {
	lock     int64
	registry registryDoc
}

// commit runs c, and returns the log's new fence and its checkpoints.
func (e engine) commit(ctx context.Context, c logCommit) (backends.Fence, []backends.Mark, error) {
	if err := checkNames(c.key); err != nil {
		return 0, nil, err
	}
	size := len(c.state)
	for _, entry := range c.added {
		if err := checkNames(entry.ID); err != nil {
			return 0, nil, err
		}
		size += len(entry.Body)
	}

	// A large commit gets a transaction of its own, so that a shared one stays quick and below maxTransaction.
	u := logUpdate{p: e.partition(c.key), view: c.view, stateless: true, shared: c.shared && size <= chunkBytes}

	var stored durable.StoredLog
	var reserved reservation
	u.apply = func(ctx context.Context, w *writeSet, l *logState) error {
		err := e.appendEntries(ctx, w, l, c, reserved)
		stored.Fence = l.head.Fence
		stored.Marks = l.publicMarks()
		return err
	}

	var err error
	if c.fence == 0 {
		err = e.createLog(ctx, u, &reserved)
	} else {
		err = e.update(ctx, u)
	}
	if err != nil {
		return 0, nil, err
	}
	return stored.Fence, stored.Marks, nil
}

// createLog runs u, the first commit of a log, and sets *reserved for it.
//
// A new log needs a checkpoint for every registered view, even if a Register runs at the same time. Locking the registry
// would ensure that, but all first commits would then conflict on one document. So createLog takes three steps:
//
//  1. It reserves the key with an empty head, which has a random lock value.
//  2. It reads the registry.
//  3. It runs u, which fails with errReservation if the lock value has changed. Then createLog starts over.
//
// A view that is registered before step 2 is in that registry. A later Register finds the head in its pass over the
// logs, and locks it. Before step 3 that changes the lock value, and after step 3 the pass adds the checkpoint itself.
func (e engine) createLog(ctx context.Context, u logUpdate, reserved *reservation) error {
	reserve := logUpdate{p: u.p, shared: true, apply: func(_ context.Context, w *writeSet, l *logState) error {
		switch {
		case l.head.Fence != 0:
			return errConflict
		case l.head.Deleted:
			return errDeleting
		case l.head.Lock == 0 && l.head.Doc.Ref.ID != "": // An older release has reserved the key without a lock value.
			l.head.Lock = randomID()
			w.put(l.p.head(), l.head)
		case l.head.Lock == 0: // There is no head.
			l.head = headDoc{Doc: doc{l.p.head(), []tag{e.logsTag()}}, Lock: randomID()}
			w.insert(l.head)
		}

		reserved.lock = l.head.Lock
		return nil
	}}

	for {
		err := e.update(ctx, reserve)
		if errors.Is(err, errDeleting) {
			// Finish the deletion, or the new log would inherit the old one's entries and IDs.
			if err := e.purge(ctx, u.p); err != nil {
				return err
			}
			continue
		}
		if err != nil {
			return err
		}

		reserved.registry, err = getLatest[registryDoc](ctx, e.DB, e.registry())
		if err != nil {
			return err
		}

		err = e.update(ctx, u)
		if !errors.Is(err, errReservation) {
			return err
		}
	}
}

// appendEntries is the part of a commit that runs in the transaction. It compares the fence, and then adds the writes of
// the entries, the head and the checkpoints to w. reserved matters only for a new log.
func (e engine) appendEntries(ctx context.Context, w *writeSet, l *logState, c logCommit, reserved reservation) error {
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

	w.checkValue(c.state)
	l.head.Fence = newFence()
	l.head.State = c.state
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

// advanceOver moves the checkpoint of view over added, the last entries of l, and reports whether it did. It does
// nothing if the view has no checkpoint, or must get earlier entries first.
func (l *logState) advanceOver(view string, added []durable.StoredEntry) (advanced bool) {
	m := l.mark(view)
	if m == nil || m.Shown != added[0].Pos {
		return false
	}

	m.advance(l.head.Len)
	return true
}

// putLog writes the head, and the checkpoints that are new, have changed or become pending. It does not write one that
// is pending already, so a commit does not conflict with a view that is catching up.
func (e engine) putLog(w *writeSet, l *logState) {
	w.put(l.p.head(), l.head)

	for _, m := range l.marks {
		changed := m.Fence == 0 // See markDoc.advance.
		becomesPending := !m.isPending() && m.Shown < l.head.Len
		if changed || becomesPending {
			e.putMark(w, l, m)
		}
	}
}
