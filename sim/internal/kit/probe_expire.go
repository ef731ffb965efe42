package kit

import "context"

// maxExpiries is the number of points at which the context of a probe expires, one after the other.
const maxExpiries = 12

// Expire runs every probe with a context that expires at the function's first request, then at its second, and so
// on. It returns the names of the functions that it could not make fail.
func Expire(t T) (unreached []string) {
	t.Helper()
	t.Run("a failed request is reported", func(t T, store *Store) {
		for _, p := range newProber(store, store).probes() {
			failed := false
			v := contained(func() (v *Violation) {
				failed, v = p.expire(t.Context(), store)
				return v
			})

			if v != nil {
				v.Text = "when its context was cancelled, " + v.Text
				t.Broken(v)
			} else if !failed {
				unreached = append(unreached, p.name)
			}
		}
	})
	return unreached
}

// expire reports whether the function has returned an error at least once.
func (p probe) expire(ctx context.Context, store *Store) (failed bool, v *Violation) {
	// All keys are drawn, so that those of later checks do not depend on timing.
	var keys [maxExpiries]any
	for i := range keys {
		keys[i] = store.NewKey()
	}

	var key any
	var next *trial
	for calls := range maxExpiries {
		if calls == 0 || p.writes {
			key = keys[calls]
			defer store.Resume(Direct, never, ctx, key) // Only keeps later listings short.

			var err error
			if next, err = p.prepare(ctx, key); err != nil && calls > 0 {
				return failed, broke(GoesOn, "%s left the client unable to write: %v", p.name, err)
			}
			if next == nil {
				break
			}
		}

		faulty := expireAfter(ctx, calls)
		err := next.call(faulty)
		faulty.cancel()
		if err := store.awaitRecovery(ctx, key); err != nil {
			return failed, broke(GoesOn, "%s left the client unable to read: %v", p.name, err)
		}

		if v = next.check(ctx, err); v != nil || !faulty.expired() {
			break
		}
		failed = failed || err != nil
	}
	return failed, v
}
