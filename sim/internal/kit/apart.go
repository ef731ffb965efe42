package kit

import (
	"context"
	"slices"
)

// KeptApart writes to each of a few new keys, and checks that none of them gets or changes the entries of another.
// The store may reject any key, with any error, if it then goes on working.
func KeptApart(ctx context.Context, store *Store, keys []any) *Violation {
	return contained(func() *Violation {
		var written []*session
		for i, key := range keys {
			s := &session{store: store, key: key, history: newHistory(store, key)}

			// An input that all keys get shows a row that is taken for present. One of its own shows a row that leaks.
			if s.writeUnlessRejected(ctx, []int{0, i + 1}) {
				written = append(written, s)
			} else if s.broken == nil {
				if err := store.awaitCalls(ctx); err != nil {
					return broke(GoesOn, "the store rejected the key %q, and has failed for other keys ever since: %v.\nLikely cause: %s",
						key, err, CauseFatalRequest)
				}
			}
			if s.broken == nil {
				continue
			}

			law := Mangled
			if s.broken.Law == ViewReads || s.broken.Law == ListingWorks {
				law = s.broken.Law
			}
			return broke(law, "for the key %q, %s", key, s.broken.Text)
		}

		for _, s := range written {
			before := s.state
			s.look(ctx)
			if !same(before.Log, s.state.Log) || !same(before.View, s.state.View) {
				return broke(Mangled, "the key %q had the log %q and the view %q, and has %q and %q after writes to the others",
					s.key, before.Log, before.View, s.state.Log, s.state.View)
			}
		}
		return nil
	})
}

// writeUnlessRejected commits and projects the first inputs of the key, and reports whether the store took them.
func (s *session) writeUnlessRejected(ctx context.Context, inputs []int) bool {
	record, view, err := s.peek(ctx)
	if err != nil {
		return false
	}
	if log := s.store.Log(record); len(log)+len(view) > 0 {
		s.broke(Mangled, "the log is %q and the view %q before its first write", log, view)
		return false
	}

	if _, err := s.store.Call(onlyCommit, never, ctx, s.key, inputs); err != nil {
		return false
	}
	s.look(ctx)
	for _, n := range inputs {
		if id := s.store.ID(s.key, n); !slices.Contains(s.state.Log, id) {
			s.broke(Mangled, "the commit of %q succeeded, and the log is %q", id, s.state.Log)
		}
	}
	s.checkIndex(ctx)

	committed := s.state
	if left, err := s.store.Resume(Direct, never, ctx, s.key); err != nil || len(left) > 0 {
		return false
	}
	s.look(ctx)
	s.checkState(committed)
	return true
}
