package mongodb

import (
	"cmp"
	"context"
	"errors"

	"github.com/goferry/goferry/backends"
)

func (e engine) TrimLog(ctx context.Context, key string, before int64) (first int64, lacking string, err error) {
	p := e.partition(key)
	head, err := latest[headDoc](ctx, e.DB, p.head())
	first, before = head.First, min(before, head.Len-1)
	for limit := before; err == nil && first < limit; {
		err = e.transact(ctx, func(ctx context.Context, w *writeSet) error {
			logs, err := e.lockLogs(ctx, w, p)
			if err != nil {
				return err
			}
			limit, lacking, err = e.trimPage(ctx, w, logs[p], before)
			head = logs[p].head
			return err
		})
		if err == nil {
			first = head.First
		}
	}
	return first, lacking, err
}

// trimPage returns how far the log can be trimmed, and the view that allows no more.
func (e engine) trimPage(ctx context.Context, w *writeSet, l *logState, before int64) (limit int64, lacking string, err error) {
	if l.head.Fence == 0 {
		return 0, "", nil
	}
	if err := e.syncMarks(ctx, w, l); err != nil {
		return 0, "", err
	}
	limit = min(before, l.head.Len-1)
	for _, m := range l.marks {
		w.lock(m.Doc.Ref) // A concurrent move could skip an entry that is being trimmed.
		needed, err := e.firstNeeded(ctx, l.p, m)
		if err != nil {
			return 0, "", err
		}
		if needed < limit {
			limit, lacking = needed, m.View
		}
	}
	err = e.eraseBodies(ctx, w, l, limit)
	e.putLog(w, l)
	return limit, lacking, err
}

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

// eraseBodies advances the start of the log by one page, at most to limit.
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

// DeleteLog replaces the head with a tombstone, which stays until the other documents are gone.
func (e engine) DeleteLog(ctx context.Context, key string, fence backends.Fence) error {
	err := e.update(ctx, logUpdate{p: e.partition(key), apply: func(_ context.Context, w *writeSet, l *logState) error {
		if l.head.Fence != fence {
			return errConflict
		}
		w.removeAll(descendants(l.p.head()))
		w.put(l.p.head(), headDoc{Doc: doc{l.p.head(), []tag{e.deletedTag()}}, Deleted: true})
		return nil
	}})
	if err != nil && !errors.Is(err, backends.ErrConflict) {
		return err
	}
	if failed, ok := errors.AsType[*backends.Error](e.purgeAll(ctx)); ok {
		return cmp.Or(err, unknown(failed.Err))
	}
	return err
}

func (e engine) purgeAll(ctx context.Context) error {
	tombstones, err := findLatest[ref](ctx, e.DB, allShards, tagged(e.deletedTag()))
	for i := 0; i < len(tombstones) && err == nil; i++ {
		err = e.purge(ctx, tombstones[i].Partition)
	}
	return err
}

// purge removes what remains of a deleted log, a page per transaction.
func (d *DB) purge(ctx context.Context, p partition) (err error) {
	for more := true; more && err == nil; {
		err = d.update(ctx, logUpdate{p: p, apply: func(ctx context.Context, w *writeSet, l *logState) error {
			if more = l.head.Deleted; !more {
				return nil
			}
			page, err := find[ref](ctx, d, descendants(p.log()).where("deleted", "$ne", true).only().first(pageLen))
			if more = len(page) == pageLen; more {
				w.lock(p.head())
			} else {
				page = append(page, p.head())
			}
			w.removeAll(among(page))
			return err
		}})
	}
	return err
}
