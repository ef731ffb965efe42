package audit_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/internal/assert"
)

var quiet, busy = []string{"a", "b", "c"}, []string{"x", "y"}

// place is an entry of a key.
type place struct{ key, id string }

// findings collects what a run finds wrong.
type findings struct {
	mu     sync.Mutex
	wrong  map[place]audit.Verdict // guarded by mu
	mended map[place]bool          // guarded by mu
}

func (f *findings) add(found audit.Finding[string, string]) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if at := (place{found.Key, found.ID}); found.Verdict != audit.Late {
		f.wrong[at], f.mended[at] = found.Verdict, found.Mended
	}
}

// told returns view, and what its next runs will find wrong.
func told(view audit.View[string, string]) (audit.View[string, string], *findings) {
	f := &findings{wrong: map[place]audit.Verdict{}, mended: map[place]bool{}}
	view.OnFinding = f.add
	return view, f
}

// spoiled is a world in which some entries are not in the view as they should be, while others come and
// are shown. also spoils keys that are written to, where it is open who mends it first.
func spoiled(t *rapid.T, w world, also bool) (want map[place]audit.Verdict, stop func()) {
	for _, key := range slices.Concat(quiet, busy) {
		for n := range 4 {
			assert.Must(t, w.submit(t.Context(), key, fmt.Sprint("e", n)))
		}
	}
	want = map[place]audit.Verdict{}
	verdicts, keys := []audit.Verdict{audit.Missing, audit.Different, audit.Orphaned}, quiet
	if w.whole {
		verdicts = verdicts[:2]
	}
	if w.outlast {
		keys = slices.Concat(quiet, busy)
	}
	for n := range rapid.IntRange(0, 6).Draw(t, "spoiled") {
		key, how := rapid.SampledFrom(keys).Draw(t, "key"), rapid.SampledFrom(verdicts).Draw(t, "how")
		at := place{key, fmt.Sprint("e", rapid.IntRange(0, 3).Draw(t, "entry"))}
		if w.whole {
			at.id = key
		}
		if how == audit.Orphaned {
			at.id = fmt.Sprint("orphan-", n)
		}
		if want[at] == "" {
			w.spoil(at.key, at.id, how)
			want[at] = how
		}
	}
	if also {
		for _, key := range busy {
			w.spoil(key, "e0", audit.Missing)
		}
	}
	return want, w.busy(t, busy)
}

func each(t *testing.T, check func(t *rapid.T, w world)) {
	for name, make := range worlds {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rapid.Check(t, func(t *rapid.T) {
				rapid.SyncTest(t, func(t *rapid.T) { check(t, make()) })
			})
		})
	}
}

// Verify finds what was spoiled and nothing else, beside writers and sweepers, and writes nothing.
func TestAccurateAudits_VerifyTellsTheTruth(t *testing.T) {
	t.Parallel()
	each(t, func(t *rapid.T, w world) {
		want, stop := spoiled(t, w, false)
		defer stop()
		view, found := told(w.view(func(op string) { t.Errorf("Verify has made a %s", op) }))
		for range 3 {
			sum, err := view.Verify(t.Context(), w.keys(t.Context()))
			if err != nil || sum.Keys != 5 || sum.Wrong() != len(want) || !maps.Equal(found.wrong, want) {
				t.Fatalf("got %v, %v and %v, want %v", sum, err, found.wrong, want)
			}
		}
	})
}

// Rebuild mends what it may beside writers and sweepers, and in the end the view shows every entry.
func TestSafeRebuilds_LoseNothing(t *testing.T) {
	t.Parallel()
	each(t, func(t *rapid.T, w world) {
		want, stop := spoiled(t, w, !w.outlast)
		view, found := told(w.view(func(op string) {
			if op == "commit" || op == "move" {
				t.Errorf("Rebuild has made a %s", op)
			}
			if op == "remove" {
				t.Error("Rebuild has removed what it was not asked to remove")
			}
		}))
		_, err := view.Rebuild(t.Context(), w.keys(t.Context()))
		for at, how := range want {
			if found.wrong[at] != how || found.mended[at] != (w.whole || how == audit.Missing) {
				t.Errorf("%v: got %q, mended %v, want %q", at, found.wrong[at], found.mended[at], how)
			}
		}
		if !w.outlast {
			maps.DeleteFunc(found.wrong, func(at place, _ audit.Verdict) bool { return slices.Contains(busy, at.key) })
		}
		if err != nil || len(found.wrong) != len(want) {
			t.Errorf("got %v and %v, want %v", err, found.wrong, want)
		}

		all := w.view(nil)
		all.RemoveOrphans = true
		if _, err := all.Rebuild(t.Context(), w.keys(t.Context())); err != nil {
			t.Error(err)
		}
		stop()
		for at, how := range want {
			if how == audit.Different && !w.whole { // What a person does with a wrong row.
				w.spoil(at.key, at.id, audit.Missing)
			}
		}
		if _, err := all.Rebuild(t.Context(), w.keys(t.Context())); err != nil {
			t.Error(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_ = w.sweep(ctx)
		if sum, err := all.Verify(t.Context(), w.keys(t.Context())); sum.Wrong() != 0 || sum.Late != 0 || sum.Entries < 5 || err != nil {
			t.Errorf("in the end: got %v, %v, want nothing late or wrong", sum, err)
		}
	})
}
