package mongodb

import (
	"context"
	"errors"
	"slices"

	"github.com/goferry/goferry/backends"
)

// syncLogs runs syncMarks on size logs per transaction, and on fewer if they are busy or large.
func (e engine) syncLogs(ctx context.Context, size int, partitions ...partition) (err error) {
	for len(partitions) > 0 && err == nil {
		part, done := partitions[:min(size, len(partitions))], false
		body := func(ctx context.Context, w *writeSet) (err error) {
			done, err = e.lockAndSync(ctx, w, part)
			return err
		}
		if len(part) == 1 {
			err = e.transact(ctx, part[0], "", body)
		} else if err = e.retry(ctx, 1, e.timeout, func(work context.Context) error { return e.attempt(ctx, work, body) }); errors.Is(err, backends.ErrRefused) {
			done, err = true, e.syncLogs(ctx, (len(part)+1)/2, part...)
		}
		if done {
			partitions = partitions[len(part):]
		}
	}
	return err
}

func (e engine) lockAndSync(ctx context.Context, w *writeSet, partitions []partition) (done bool, err error) {
	logs, r, err := e.lockLogs(ctx, w, partitions...)
	done = true
	for _, l := range logs {
		if err == nil && l.head.Fence != 0 {
			err = e.syncMarks(ctx, w, l, r)
			e.putLog(w, l)
			done = done && !slices.ContainsFunc(l.marks, r.dropped)
		}
	}
	return done, err
}

func (r registryDoc) dropped(m *markDoc) bool { return r.view(m.View).ID != m.ViewID }

// syncMarks gives l a checkpoint of every registered view and removes the others. The caller must
// then call putLog.
//
// r must have every change whose pass had locked this head by the time of the transaction's snapshot.
// A later pass either aborts the transaction or corrects it.
func (e engine) syncMarks(ctx context.Context, w *writeSet, l *logState, r registryDoc) (err error) {
	for _, m := range slices.Clone(l.marks) {
		if r.dropped(m) && err == nil {
			err = e.dropMark(ctx, w, l, m)
		}
	}
	for _, v := range r.Views {
		if l.mark(v.Name) == nil {
			l.marks = append(l.marks, &markDoc{Doc: l.p.head().child(v.Name).doc(), View: v.Name, ViewID: v.ID, First: l.head.First, Shown: l.head.First})
		}
	}
	l.head.Views = nil
	for _, m := range l.marks {
		l.head.Views = append(l.head.Views, m.ViewID)
	}
	return err
}

// dropMark removes a page of skipped entries, and with the last page the checkpoint itself.
func (e engine) dropMark(ctx context.Context, w *writeSet, l *logState, m *markDoc) (err error) {
	var page []skipDoc
	if m.Retrying+m.Parked > 0 {
		page, err = find[skipDoc](ctx, e.DB, descendants(l.p.skipped(m.View)).first(pageLen))
	}
	for _, skipped := range page {
		m.count(skipped.Parked, -1)
		w.remove(skipped.Doc.Ref)
	}
	if len(page) == pageLen {
		m.advance(m.Shown)
		return err
	}
	w.remove(m.Doc.Ref)
	l.marks = slices.DeleteFunc(l.marks, func(other *markDoc) bool { return other == m })
	return err
}
