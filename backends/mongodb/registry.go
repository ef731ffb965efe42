package mongodb

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
)

// view returns the zero registration for an unknown view.
func (r registryDoc) view(name string) registration {
	if i := slices.IndexFunc(r.Views, func(v registration) bool { return v.Name == name }); i >= 0 {
		return r.Views[i]
	}
	return registration{}
}

// Register and Drop change the registry, and then run a resumable pass that makes the checkpoints
// of every log match it.
func (e engine) Register(ctx context.Context, view string) error {
	r, err := e.addView(ctx, view)
	for err == nil && r.view(view).Since != 0 {
		r, err = e.continuePass(ctx, r)
	}
	return err
}

func (e engine) RegisterKey(ctx context.Context, key, view string) error {
	if _, err := e.addView(ctx, view); err != nil {
		return err
	}
	return e.syncLogs(ctx, 1, e.partition(key))
}

func (e engine) Registering(ctx context.Context, view string) (bool, error) {
	r, err := latest[registryDoc](ctx, e.DB, e.registry())
	return r.view(view).Since != 0, err
}

func (e engine) addView(ctx context.Context, view string) (registryDoc, error) {
	if err := checkNames(view); err != nil {
		return registryDoc{}, err
	}
	if r, err := latest[registryDoc](ctx, e.DB, e.registry()); err != nil || r.view(view).ID != 0 {
		return r, err
	}
	return e.changeRegistry(ctx, func(r *registryDoc) {
		if r.view(view).ID == 0 {
			r.Views = append(r.Views, registration{Name: view, ID: randomID(), Since: now()})
			r.Pass, r.After = randomID(), ""
		}
	})
}

func (e engine) Drop(ctx context.Context, view string) error {
	r, err := e.changeRegistry(ctx, func(r *registryDoc) {
		if i := slices.Index(r.Views, r.view(view)); i >= 0 {
			r.Views = slices.Delete(r.Views, i, i+1)
			r.Pass, r.After = randomID(), ""
		}
	})
	for err == nil && r.Pass != 0 {
		r, err = e.continuePass(ctx, r)
	}
	return err
}

func (e engine) changeRegistry(ctx context.Context, change func(*registryDoc)) (r registryDoc, err error) {
	at := e.registry()
	if _, err := e.barrier(ctx, at.Partition); err != nil { // A mongos may otherwise choose an old snapshot.
		return r, rejected(ctx, err)
	}
	err = e.transact(ctx, func(ctx context.Context, w *writeSet) (err error) {
		if r, err = get[registryDoc](ctx, e.docs, at); err != nil {
			return err
		}
		r.Doc = at.doc()
		if change(&r); len(r.Views) == 0 && r.Pass == 0 {
			w.remove(at)
		} else {
			w.put(at, r)
		}
		return nil
	})
	return r, err
}

// continuePass handles one page of logs, including reserved keys, and saves its progress.
func (e engine) continuePass(ctx context.Context, read registryDoc) (registryDoc, error) {
	partitions, next, err := e.partitionPage(ctx, tagged(e.logsTag()), read.After)
	if err == nil {
		err = e.syncLogs(ctx, groupSize, partitions...)
	}
	if err != nil {
		return read, err
	}
	return e.changeRegistry(ctx, func(r *registryDoc) {
		switch {
		case r.Pass != read.Pass: // Another process has finished or restarted it.
		case next != "":
			r.After = max(r.After, next)
		default:
			r.Pass, r.After = 0, ""
			for i := range r.Views {
				r.Views[i].Since = 0
			}
		}
	})
}

// syncLogs runs syncMarks on size logs per transaction, and on fewer if they are busy or large.
func (e engine) syncLogs(ctx context.Context, size int, partitions ...partition) (err error) {
	for part := range slices.Chunk(partitions, size) {
		body := func(ctx context.Context, w *writeSet) error { return e.lockAndSync(ctx, w, part) }
		if len(part) == 1 {
			err = e.transact(ctx, body)
		} else if err = e.attempt(ctx, time.Now().Add(e.timeout), body); errors.Is(err, backends.ErrRefused) {
			err = e.syncLogs(ctx, (len(part)+1)/2, part...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (e engine) lockAndSync(ctx context.Context, w *writeSet, partitions []partition) error {
	logs, err := e.lockLogs(ctx, w, partitions...)
	for _, l := range logs {
		if err == nil && l.head.Fence != 0 {
			err = e.syncMarks(ctx, w, l)
			e.putLog(w, l)
		}
	}
	return err
}

// syncMarks gives l a checkpoint of every registered view and removes the others. The caller must
// then call putLog.
//
// It reads the registry after the transaction's snapshot was taken, and outside it. Any later change
// is followed by a pass that locks this head, and so either aborts the transaction or corrects it.
func (e engine) syncMarks(ctx context.Context, w *writeSet, l *logState) (err error) {
	r, ok := w.registries[e.kind]
	if !ok {
		if r, err = latest[registryDoc](ctx, e.DB, e.registry()); err != nil {
			return err
		}
		w.registries[e.kind] = r
	}
	l.marks = slices.DeleteFunc(l.marks, func(m *markDoc) bool {
		dropped := r.view(m.View).ID != m.ViewID
		if dropped {
			w.remove(m.Doc.Ref)
		}
		if dropped && m.Retrying+m.Parked > 0 {
			w.removeAll(descendants(l.p.skipped(m.View)))
		}
		return dropped
	})
	l.head.Views = nil
	for _, v := range r.Views {
		l.head.Views = append(l.head.Views, v.ID)
		if l.mark(v.Name) == nil {
			l.marks = append(l.marks, &markDoc{Doc: l.p.head().child(v.Name).doc(), View: v.Name, ViewID: v.ID, First: l.head.First, Shown: l.head.First})
		}
	}
	return nil
}
