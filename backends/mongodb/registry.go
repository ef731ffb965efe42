package mongodb

// The registry
//
// One document per kind lists the registered views. Register and Drop change it, and then run a pass over all logs,
// which locks each head and makes the log's checkpoints match the registry (sync.go). The registry records how far the
// pass has got, so any process can continue it. Each change starts a new pass from the first log, which also completes
// the earlier changes. engine.createLog explains why a pass cannot miss a new log.

import (
	"context"
	"slices"
)

// view returns the registration of a view, or the zero registration if there is none.
func (r registryDoc) view(name string) registration {
	if i := slices.IndexFunc(r.Views, func(v registration) bool { return v.Name == name }); i >= 0 {
		return r.Views[i]
	}
	return registration{}
}

// Register adds view to the registry, and continues the pass until every log has its checkpoint.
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

// pollRegistry returns the registry, which may be stale: see [DB.readRecent].
func (e engine) pollRegistry(ctx context.Context) (registryDoc, error) {
	found, err := findRecent[registryDoc](ctx, e.DB, among([]ref{e.registry()}))
	if len(found) == 0 {
		return registryDoc{}, err
	}
	return found[0], err
}

// addView adds view to the registry and starts a new pass, unless the view is there already. It returns the registry.
func (e engine) addView(ctx context.Context, view string) (registryDoc, error) {
	if err := checkNames(view); err != nil {
		return registryDoc{}, err
	}

	if r, err := getLatest[registryDoc](ctx, e.DB, e.registry()); err != nil || r.view(view).ID != 0 {
		return r, err
	}

	return e.changeRegistry(ctx, func(r *registryDoc) {
		if r.view(view).ID == 0 {
			r.Views = append(r.Views, registration{Name: view, ID: randomID(), Since: now()})
			r.Pass = randomID()
			r.After = ""
		}
	})
}

// Drop removes view from the registry, and continues the pass until it is complete.
func (e engine) Drop(ctx context.Context, view string) error {
	r, err := e.changeRegistry(ctx, func(r *registryDoc) {
		if i := slices.Index(r.Views, r.view(view)); i >= 0 {
			r.Views = slices.Delete(r.Views, i, i+1)
			r.Pass = randomID()
			r.After = ""
		}
	})

	for err == nil && r.Pass != 0 {
		r, err = e.continuePass(ctx, r)
	}
	return err
}

// changeRegistry applies change to the registry in a transaction, and returns the result. change may run more than once.
func (e engine) changeRegistry(ctx context.Context, change func(*registryDoc)) (r registryDoc, err error) {
	at := e.registry()

	// Without this read, a mongos may choose an old snapshot for the transaction.
	if _, err := e.read(ctx, readRequest{p: at.Partition}); err != nil {
		return r, err
	}

	err = e.transact(ctx, at.Partition, "", func(ctx context.Context, w *writeSet) (err error) {
		r, err = get[registryDoc](ctx, e.docs, at)
		if err != nil {
			return err
		}

		r.Doc = at.doc()
		change(&r)

		if len(r.Views) == 0 && r.Pass == 0 {
			w.remove(at)
		} else {
			w.put(at, r)
		}
		return nil
	})
	return r, err
}

// continuePass synchronizes the next page of logs, including reserved keys, and saves the progress of the pass. read is
// the registry as it was last read, and the result is the new one.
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
		case r.Pass != read.Pass:
			// Another process has finished the pass, or started a new one.
		case next != "":
			r.After = max(r.After, next)
		default:
			// That was the last page, so every view is now completely registered.
			r.Pass = 0
			r.After = ""
			for i := range r.Views {
				r.Views[i].Since = 0
			}
		}
	})
}
