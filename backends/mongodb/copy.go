package mongodb

import (
	"context"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

func (e engine) PutView(ctx context.Context, key string, fence backends.Fence, view []byte) error {
	at := e.partition(key).view()
	return e.withRecord(ctx, key, fence, func(_ context.Context, w *writeSet, r recordDoc) error {
		w.lock(r.Doc.Ref)
		w.checkValue(view)
		w.put(at, bodyDoc{Doc: at.doc(), Body: view})
		return nil
	})
}

func (e engine) Views(ctx context.Context) (names []string, err error) {
	r, err := getLatest[registryDoc](ctx, e.DB, e.registry())
	for _, v := range r.Views {
		names = append(names, v.Name)
	}
	slices.Sort(names)
	return names, err
}

// RestoreLog is a commit that also sets where the log and its checkpoints begin.
func (e engine) RestoreLog(ctx context.Context, key string, fence backends.Fence, log durable.StoredLog) (backends.Fence, error) {
	if err := e.trimRestored(ctx, e.partition(key), fence, log.First); err != nil {
		return 0, err
	}

	// The entries before log.First are trimmed, so only their IDs are stored.
	c := logCommit{key: key, fence: fence, state: log.State, added: slices.Clone(log.Found)}
	for i := 0; i < len(c.added) && c.added[i].Pos < log.First; i++ {
		c.added[i].Body = nil
	}

	c.finish = func(_ context.Context, w *writeSet, l *logState) error {
		l.head.First = log.First
		l.head.Len = max(l.head.Len, log.First)

		for _, source := range log.Marks {
			if m := l.mark(source.View); m != nil {
				m.First = source.First
				m.advance(max(m.Shown, source.First))
			}
		}
		e.putLog(w, l)
		return nil
	}

	next, _, err := e.commit(ctx, c)
	return next, err
}

// trimRestored trims the entries below the offset first that earlier calls of RestoreLog have stored. It uses one
// transaction per page, because they may be too many for one.
func (d *DB) trimRestored(ctx context.Context, p partition, fence backends.Fence, first int64) (err error) {
	more := fence != 0 && first > 0
	for more && err == nil {
		err = d.update(ctx, logUpdate{p: p, apply: func(ctx context.Context, w *writeSet, l *logState) error {
			if l.head.Fence != fence {
				return errConflict
			}

			limit := min(first, l.head.Len)
			err := d.eraseBodies(ctx, w, l, limit)
			w.put(p.head(), l.head)
			more = l.head.First < limit
			return err
		}})
	}
	return err
}
