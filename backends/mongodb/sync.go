package mongodb

import (
	"context"
	"errors"
	"slices"

	"github.com/goferry/goferry/backends"
)

// syncLogs makes the checkpoints of the logs of partitions match the registry. It handles size logs per transaction, and
// fewer if a transaction is rejected because they are busy or large.
func (e engine) syncLogs(ctx context.Context, size int, partitions ...partition) (err error) {
	for len(partitions) > 0 && err == nil {
		part := partitions[:min(size, len(partitions))]
		done := false
		body := func(ctx context.Context, w *writeSet) (err error) {
			done, err = e.lockAndSync(ctx, w, part)
			return err
		}

		if len(part) == 1 {
			err = e.transact(ctx, part[0], "", body)
		} else {
			// Several logs get only one attempt, and are then split.
			err = e.retry(ctx, 1, e.timeout, func(work context.Context) error { return e.attempt(ctx, work, body) })
			if errors.Is(err, backends.ErrRefused) {
				err = e.syncLogs(ctx, (len(part)+1)/2, part...)
				done = true
			}
		}

		if done {
			partitions = partitions[len(part):]
		}
	}
	return err
}

// lockAndSync is the transaction of syncLogs. It also locks keys that are only reserved, which makes their first commit
// start over. done is false if a dropped view has more skipped entries to remove, so that it must run again.
func (e engine) lockAndSync(ctx context.Context, w *writeSet, partitions []partition) (done bool, err error) {
	logs, r, err := e.lockLogs(ctx, w, partitions...)

	done = true
	for _, l := range logs {
		if err == nil && l.head.Fence != 0 {
			err = e.syncMarks(ctx, w, l, r)
			e.putLog(w, l)
			done = done && !slices.ContainsFunc(l.marks, r.isDropped)
		}
	}
	return done, err
}

// isDropped reports whether m belongs to a view that has been dropped, even if its name was registered again.
func (r registryDoc) isDropped(m *markDoc) bool { return r.view(m.View).ID != m.ViewID }

// syncMarks gives l a checkpoint of every view in r, and removes the other checkpoints, as far as dropMark gets in one
// transaction. The caller must then call putLog.
//
// r must include every change whose pass had locked this head by the time of the transaction's snapshot.
// A later pass either aborts the transaction or corrects its result.
func (e engine) syncMarks(ctx context.Context, w *writeSet, l *logState, r registryDoc) (err error) {
	for _, m := range slices.Clone(l.marks) {
		if r.isDropped(m) && err == nil {
			err = e.dropMark(ctx, w, l, m)
		}
	}

	for _, v := range r.Views {
		if l.mark(v.Name) == nil {
			l.marks = append(l.marks, &markDoc{
				Doc:    l.p.head().child(v.Name).doc(),
				View:   v.Name,
				ViewID: v.ID,
				First:  l.head.First,
				Shown:  l.head.First,
			})
		}
	}

	l.head.Views = nil
	for _, m := range l.marks {
		l.head.Views = append(l.head.Views, m.ViewID)
	}
	return err
}

// dropMark removes a page of the skipped entries of m, and with the last page the checkpoint itself.
func (e engine) dropMark(ctx context.Context, w *writeSet, l *logState, m *markDoc) (err error) {
	var page []skipDoc
	if m.Retrying+m.Parked > 0 {
		page, err = find[skipDoc](ctx, e.DB, descendants(l.p.skipped(m.View)).first(pageLen))
	}
	for _, skipped := range page {
		m.addSkipped(skipped.Parked, -1)
		w.remove(skipped.Doc.Ref)
	}

	if len(page) == pageLen {
		m.advance(m.Shown) // This makes putLog write the new counts.
		return err
	}

	w.remove(m.Doc.Ref)
	l.marks = slices.DeleteFunc(l.marks, func(other *markDoc) bool { return other == m })
	return err
}
