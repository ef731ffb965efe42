package audit

import (
	"context"
	"iter"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/projected"
)

// State audits a view with one object for each log, made by [projected.StateView]. find returns the
// version of the object, 0 if there is none, and whether it matches state. An object that projections
// replace faster than it can be compared is reported as [Late].
//
// Rebuild writes the object with the view's put and compares it again. If put keeps the wrong object
// because of its version, Rebuild reports an error: delete the object first.
//
// State panics if find is nil, or if view was made by [projected.Views].
func State[R backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any](
	store R, view projected.LogView[R, K, ID, backends.Log[S, ID, T]],
	find func(env R, ctx context.Context, key K, state S) (version int64, same bool, err error),
) View[K, K] {
	mustBeSingleView("State", view.Name, view.Restore != nil)
	mustHaveFind("State", find != nil)

	auditor := stateAuditor[R, K, S, ID, T]{store: store, view: view, find: find}
	return View[K, K]{Compare: auditor.compare, Write: auditor.write, Replace: auditor.write}
}

// stateAuditor compares and repairs a view with one object per log. Its fields are the arguments of [State].
// The version of an object is the length that the log had when the object was derived from its state.
type stateAuditor[R backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any] struct {
	store R
	view  projected.LogView[R, K, ID, backends.Log[S, ID, T]]
	find  func(env R, ctx context.Context, key K, state S) (version int64, same bool, err error)
}

// write implements View.Write and View.Replace. It has the view write the object of the current state, and does
// nothing if the key has no log.
func (a stateAuditor[R, K, S, ID, T]) write(ctx context.Context, key K, _ []K) (map[K]error, error) {
	log, err := a.store.Read(ctx, key)
	if err != nil || log.Len == 0 {
		return nil, err
	}
	if _, err := a.view.Restore(a.store, ctx, key, log, nil); err != nil {
		return nil, err
	}

	// The view's put function keeps a stored object that has a higher version, and reports no error. So the wrong
	// object may still be there.
	if found, err := a.compareKey(ctx, key); err != nil || found.IsRight() {
		return nil, err
	}
	return map[K]error{key: errNotRepaired}, nil
}

// compare implements View.Compare. It yields a single page.
func (a stateAuditor[R, K, S, ID, T]) compare(ctx context.Context, key K) iter.Seq2[backends.Comparison[K], error] {
	return func(yield func(backends.Comparison[K], error) bool) { yield(a.compareKey(ctx, key)) }
}

// compareKey compares the state of key with the view's object. If the object looks damaged, compareKey reads the log
// again. If a concurrent commit explains the difference, it starts again with the newer log. An object that is ahead of
// the log in every attempt is reported as [Late].
func (a stateAuditor[R, K, S, ID, T]) compareKey(ctx context.Context, key K) (none backends.Comparison[K], err error) {
	log, err := a.store.Read(ctx, key)
	if err != nil {
		return none, err
	}

	for range compareAttempts {
		version, same, err := a.find(a.store, ctx, key, log.State)
		if err != nil {
			return none, err
		}
		checkpoint, _ := log.Mark(a.view.Name)
		found := classifyObject(key, log.Len, checkpoint.Shown, version, same)
		if found.IsRight() {
			return found, nil
		}

		current, err := a.store.Read(ctx, key)
		if err != nil || current.Fence == log.Fence {
			return found, err
		}

		// Every commit makes the log longer, so a new fence without new entries means that the log was deleted.
		createdOrDeleted := log.Len == 0 || current.Len <= log.Len
		if createdOrDeleted {
			return none, changedError(key)
		}
		explainedByNewEntries := log.Len < version && version <= current.Len
		if !explainedByNewEntries {
			return found, nil
		}
		log = current
	}
	return backends.Comparison[K]{Entries: 1, Late: []K{key}}, nil
}

// classifyObject compares a view's object with its log. length is the length of the log and checkpoint is the view's
// offset, both read before the object. version is the number of entries that the object reflects, or 0 if there is no
// object. The parameter same says whether the object matches the log's state.
func classifyObject[K comparable](key K, length, checkpoint, version int64, same bool) backends.Comparison[K] {
	found := backends.Comparison[K]{Entries: int(min(length, 1))} // A log counts as one entry, if it exists.
	object := []K{key}

	switch {
	case length == 0 && version > 0:
		found.Orphaned = object
	case version == length && (same || version == 0):
		// The object is up to date, or there is neither a log nor an object.
	case checkpoint <= version && version < length:
		// The object is old, but has everything that the checkpoint counts as projected.
		found.Late = object
	case version == 0:
		found.Missing = object
	default:
		found.Different = object
	}
	return found
}
