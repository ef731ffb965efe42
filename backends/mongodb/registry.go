package mongodb

import (
	"context"
	"slices"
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
	r, err := e.pollRegistry(ctx)
	return r.view(view).Since != 0, err
}

func (e engine) pollRegistry(ctx context.Context) (registryDoc, error) {
	found, err := findRecent[registryDoc](ctx, e.DB, among([]ref{e.registry()}))
	if len(found) == 0 {
		return registryDoc{}, err
	}
	return found[0], err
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
	if _, err := e.read(ctx, read{p: at.Partition}); err != nil { // A mongos may otherwise choose an old snapshot.
		return r, err
	}
	err = e.transact(ctx, at.Partition, "", func(ctx context.Context, w *writeSet) (err error) {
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
