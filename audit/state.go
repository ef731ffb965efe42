package audit

import (
	"context"
	"iter"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/projected"
)

// State is for a view with one object for each log, made by [projected.StateView]. find returns the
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
	mustBeSingle("State", view.Name, view.Restore == nil, find == nil)
	s := states[R, K, S, ID, T]{store, view, find}
	return View[K, K]{
		Compare: func(ctx context.Context, key K) iter.Seq2[backends.Comparison[K], error] {
			return func(yield func(backends.Comparison[K], error) bool) { yield(s.compare(ctx, key)) }
		},
		Write: s.write, Replace: s.write,
	}
}

type states[R backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any] struct {
	store R
	view  projected.LogView[R, K, ID, backends.Log[S, ID, T]]
	find  func(env R, ctx context.Context, key K, state S) (version int64, same bool, err error)
}

func (s states[R, K, S, ID, T]) write(ctx context.Context, key K, _ []K) (map[K]error, error) {
	log, err := s.store.Read(ctx, key)
	if err != nil || log.Len == 0 {
		return nil, err
	}
	if _, err := s.view.Restore(s.store, ctx, key, log, nil); err != nil {
		return nil, err
	}
	if found, err := s.compare(ctx, key); err != nil || found.IsRight() {
		return nil, err
	}
	return map[K]error{key: errNotRepaired}, nil
}

// compareAttempts is how often a view is compared while its source keeps changing.
const compareAttempts = 5

func (s states[R, K, S, ID, T]) compare(ctx context.Context, key K) (none backends.Comparison[K], err error) {
	log, err := s.store.Read(ctx, key)
	if err != nil {
		return none, err
	}
	for range compareAttempts {
		version, same, err := s.find(s.store, ctx, key, log.State)
		if err != nil {
			return none, err
		}
		mark, _ := log.Mark(s.view.Name)
		found := judgeState(key, log.Len, mark.Shown, version, same)
		if found.IsRight() {
			return found, nil
		}
		now, err := s.store.Read(ctx, key)
		switch {
		case err != nil || now.Fence == log.Fence:
			return found, err
		case log.Len == 0 || now.Len <= log.Len: // The log was created or deleted.
			return none, changed(key)
		case version <= log.Len || version > now.Len: // The new entries do not explain this version.
			return found, nil
		}
		log = now
	}
	return backends.Comparison[K]{Entries: 1, Late: []K{key}}, nil
}

// judgeState classifies an object, given the length and checkpoint that were read before it.
func judgeState[K comparable](key K, length, checkpoint, version int64, same bool) backends.Comparison[K] {
	found := backends.Comparison[K]{Entries: int(min(length, 1))}
	switch all := []K{key}; {
	case length == 0 && version > 0:
		found.Orphaned = all
	case version == length && (same || version == 0):
	case version < length && version >= checkpoint:
		found.Late = all
	case version == 0:
		found.Missing = all
	default:
		found.Different = all
	}
	return found
}
