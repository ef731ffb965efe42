package mongodb

import (
	"context"
	"time"

	"github.com/goferry/goferry/schedule"
)

// TrimLog trims one page per transaction. It must not starve the commits of other processes, which retry a locked head
// instead of queueing for it. So it locks nothing unless it can advance, and after each page it leaves the log alone
// for as long as that page took.
func (e engine) TrimLog(ctx context.Context, key string, before int64) (first int64, lacking string, err error) {
	p := e.partition(key)
	head, lacking, err := e.trimBlocker(ctx, p, before)
	if err != nil || lacking != "" {
		return head.First, lacking, err
	}

	first = head.First
	before = min(before, head.Len-1)
	limit := before // Each page lowers this to what the views allow.
	var pause time.Duration

	for err == nil && first < limit {
		schedule.Sleep(ctx, pause)

		var began time.Time
		err = e.transactTrim(ctx, p, func(ctx context.Context, w *writeSet) error {
			began = time.Now()
			logs, r, err := e.lockLogs(ctx, w, p)
			if err != nil {
				return err
			}

			limit, lacking, err = e.trimPage(ctx, w, logs[p], r, before)
			head = logs[p].head
			return err
		})
		if err == nil {
			first = head.First
			pause = time.Since(began)
		}
	}
	return first, lacking, err
}

// transactTrim runs a body that locks the head of p, in a transaction of its own. It is exclusive among this process's
// updates of the key, so that they do not abort each other.
func (d *DB) transactTrim(ctx context.Context, p partition, body txFunc) error {
	return d.keyConflicts.run(ctx, p, true, func() error { return d.transact(ctx, p, "", body) })
}

// trimBlocker returns the head of a log, and a registered view that allows no trimming at all, if there is one. It takes
// no lock.
func (e engine) trimBlocker(ctx context.Context, p partition, before int64) (head headDoc, view string, err error) {
	// After this read, no snapshot has an older registry. So the trim sees every view that was registered before.
	r, err := getLatest[registryDoc](ctx, e.DB, e.registry())
	if err != nil {
		return head, "", err
	}

	err = e.withSnapshot(ctx, p, func(ctx context.Context) error {
		logs, err := e.loadLogs(ctx, p)
		if err != nil {
			return err
		}
		head = logs[p].head

		limit, lacking, err := e.trimLimit(ctx, logs[p], before)
		if err == nil && lacking != "" && limit <= head.First && !r.isDropped(logs[p].mark(lacking)) {
			view = lacking
		}
		return err
	})
	return head, view, err
}

// trimPage trims one page of l, whose head the transaction has locked, and returns the result of trimLimit.
func (e engine) trimPage(ctx context.Context, w *writeSet, l *logState, r registryDoc, before int64) (limit int64, lacking string, err error) {
	if l.head.Fence == 0 {
		return 0, "", nil
	}

	// A view that is being registered gets its checkpoint now, so that it holds the trim back.
	if err := e.syncMarks(ctx, w, l, r); err != nil {
		return 0, "", err
	}
	for _, m := range l.marks {
		w.lock(m.Doc.Ref) // A concurrent move could skip an entry that is being trimmed.
	}

	limit, lacking, err = e.trimLimit(ctx, l, before)
	if err == nil {
		err = e.eraseBodies(ctx, w, l, limit)
	}
	e.putLog(w, l)
	return limit, lacking, err
}

// trimLimit returns the offset up to which the log can be trimmed. That is at most before, and keeps the last entry.
// If a view lowers it further, lacking is that view.
func (d *DB) trimLimit(ctx context.Context, l *logState, before int64) (limit int64, lacking string, err error) {
	limit = min(before, l.head.Len-1)
	for _, m := range l.marks {
		needed, err := d.firstNeeded(ctx, l.p, m)
		if err != nil {
			return 0, "", err
		}
		if needed < limit {
			limit = needed
			lacking = m.View
		}
	}
	return limit, lacking, nil
}

// firstNeeded returns the offset of the first entry that the view of m still needs: its first skipped entry, or else its
// checkpoint.
func (d *DB) firstNeeded(ctx context.Context, p partition, m *markDoc) (int64, error) {
	if m.Retrying+m.Parked == 0 {
		return m.Shown, nil
	}

	skipped, err := find[skipDoc](ctx, d, descendants(p.skipped(m.View)).first(1))
	if len(skipped) == 0 {
		return m.Shown, err
	}
	return skipped[0].Pos, err
}

// eraseBodies removes the bodies of one page of entries below limit, and advances l.head.First past them. The caller
// must write the head.
func (d *DB) eraseBodies(ctx context.Context, w *writeSet, l *logState, limit int64) error {
	chunks, err := d.chunkPage(ctx, l.p, l.head.First, limit)
	for _, chunk := range chunks {
		l.head.First = min(limit, chunk.end())
		for i := range l.head.First - chunk.First {
			chunk.Entries[i].Body = nil
		}
		w.put(chunk.Doc.Ref, chunk)
	}
	return err
}
