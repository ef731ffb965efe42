package mongodb

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/goferry/goferry/backends"
)

// public returns m as the checkpoint of a log with this length.
func (m *markDoc) public(length int64) backends.Mark {
	skipped := m.Retrying + m.Parked
	return backends.Mark{
		View:   m.View,
		Shown:  m.Shown,
		First:  m.First,
		Left:   skipped,
		Behind: m.Shown < length || skipped > 0,
		Fence:  m.Fence,
		Stall:  m.Stall,
	}
}

// isPending reports whether m, as it was last read or put, is in the listing of pending keys that sweepers scan.
func (m *markDoc) isPending() bool { return m.Since != 0 }

// advance sets the offset of m in memory. It clears the fence, which makes putLog write m, and putMark assign a new fence.
func (m *markDoc) advance(offset int64) {
	if offset != m.Shown {
		m.Stall = ""
	}
	m.Shown = offset
	m.Fence = 0
}

// putMark writes m, with the tag of the listing that it now belongs to. It assigns a new fence only if m has none, so
// a commit that merely makes m pending does not invalidate a move that was prepared before.
func (e engine) putMark(w *writeSet, l *logState, m *markDoc) {
	switch {
	case m.Shown < l.head.Len || m.Retrying > 0:
		m.Doc.Tags = []tag{e.viewTag(m.ViewID).pending()}
		m.Since = cmp.Or(m.Since, now())
	case m.Parked > 0:
		m.Doc.Tags = []tag{e.viewTag(m.ViewID).parked()}
		m.Since = 0
	default:
		m.Doc.Tags = nil
		m.Since = 0
	}

	m.Fence = cmp.Or(m.Fence, newFence())
	w.put(m.Doc.Ref, m)
}

func (e engine) MoveMark(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	return e.move(ctx, key, read, move, nil, true)
}

// move advances a checkpoint, and runs view in the same transaction unless it is nil. shared allows other keys in that
// transaction.
//
// A move that takes the key off the pending list must lock the head. A concurrent commit sees that the checkpoint is
// pending and does not write it, so without the lock both would succeed, and no sweeper would find the new entries.
//
// The lock comes last, so that commits do not wait for the view. If a commit gets there first, the retry of the move
// no longer reaches the end of the log and needs no lock. So a busy key cannot starve its view.
func (e engine) move(ctx context.Context, key string, read backends.Mark, move backends.Move, view txFunc, shared bool) (backends.Mark, error) {
	// Updating skipped entries takes a request for this key alone, which must not delay other keys.
	u := logUpdate{p: e.partition(key), stateless: true, shared: shared && len(move.Left)+len(move.Done) == 0}
	if view != nil {
		u.view = read.View
		u.catchUp = true
	}

	var moved backends.Mark
	u.apply = func(ctx context.Context, w *writeSet, l *logState) error {
		m := l.mark(read.View)
		if m == nil || m.Fence != read.Fence {
			return errConflict
		}

		err := e.applyMove(ctx, w, l, m, move)
		if err == nil && view != nil {
			err = view(ctx, w)
		}
		if err == nil && !m.isPending() {
			w.lock(l.p.head())
		}

		moved = m.public(l.head.Len)
		return err
	}

	if err := e.update(ctx, u); err != nil {
		return backends.Mark{}, err
	}
	return moved, nil
}

// applyMove applies move to the checkpoint m, and adds the writes to w.
func (e engine) applyMove(ctx context.Context, w *writeSet, l *logState, m *markDoc, move backends.Move) error {
	if move.Shown > l.head.Len {
		return fmt.Errorf("%w: the log has fewer than %d entries", backends.ErrInvalid, move.Shown)
	}

	// Lower the age of the key to move.Age, unless it dates from a skipped entry that is still being retried.
	if m.isPending() && m.Retrying == 0 {
		m.Since = max(m.Since, bson.NewDateTimeFromTime(time.Now().Add(-move.Age)))
	}

	if err := e.updateSkipped(ctx, w, l, m, move); err != nil {
		return err
	}

	m.advance(move.Shown)
	m.Stall = cmp.Or(move.Stall, m.Stall)
	e.putMark(w, l, m)
	return nil
}

// updateSkipped stores the entries that a move skips or resolves, and keeps their counts in m.
func (e engine) updateSkipped(ctx context.Context, w *writeSet, l *logState, m *markDoc, move backends.Move) error {
	parent := l.p.skipped(m.View)

	// Any stored skipDoc of these offsets is removed. Those of move.Left are then inserted again.
	var refs []ref
	for _, pos := range move.Done {
		refs = append(refs, parent.at(pos))
	}
	skipped := map[ref]backends.Left{}
	for _, left := range move.Left {
		if left.Pos >= l.head.First { // A trimmed entry cannot be retried.
			r := parent.at(left.Pos)
			refs = append(refs, r)
			skipped[r] = left
		}
	}

	replaced, err := lookup[skipDoc](ctx, e.DB, refs)
	if err != nil {
		return err
	}

	for _, old := range replaced {
		m.addSkipped(old.Parked, -1)
		w.remove(old.Doc.Ref)
	}
	for r, left := range skipped {
		m.addSkipped(left.Parked, 1)
		w.insert(skipDoc{r.doc(), left.Pos, bson.NewDateTimeFromTime(left.Since), left.Tries, left.Cause, left.Parked})
	}
	return nil
}

// addSkipped adds delta to the number of parked entries, or to that of the skipped entries which are still retried.
func (m *markDoc) addSkipped(parked bool, delta int) {
	if parked {
		m.Parked += delta
	} else {
		m.Retrying += delta
	}
}

func (e engine) Left(ctx context.Context, key, view string) (left []backends.Left, err error) {
	p := e.partition(key)
	err = e.withSnapshot(ctx, p, func(ctx context.Context) error {
		m, err := get[markDoc](ctx, e.docs, p.head().child(view))
		if err != nil || m.Retrying+m.Parked == 0 { // A deleted log loses its checkpoints first.
			return err
		}

		return scan(ctx, e.DB, descendants(p.skipped(view)).first(math.MaxInt32), func(s skipDoc) bool {
			refusal := backends.Refusal{Since: s.Since.Time(), Tries: s.Tries, Cause: s.Cause, Parked: s.Parked}
			left = append(left, backends.Left{Pos: s.Pos, Refusal: refusal})
			return true
		})
	})
	return left, err
}
