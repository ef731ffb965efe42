package audit_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
)

// racing is a store in which something happens after the third time that a record was read.
type racing struct {
	*memory.Store[string, account, shown]
	reads *int
	then  func(backends.Record[account])
}

func (s racing) Read(ctx context.Context, key string) (backends.Record[account], error) {
	record, err := s.Store.Read(ctx, key)
	if *s.reads++; *s.reads == 3 {
		s.then(record)
	}
	return record, err
}

// An entry is committed and shown between the read and the projection of Rebuild, which must not take it
// from the view again.
func TestSafeRebuilds_ReplacedUnderTheFence(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		held := memory.New[string](func(a account) shown { return shown{Entries: len(a.Entries)} })
		commit := func(read backends.Record[account], behind bool) backends.Record[account] {
			body, _, _ := add(read.Body, entry{N: len(read.Body.Entries)})
			stored, err := held.Commit(t.Context(), "k", read, backends.Record[account]{Body: body, Behind: behind})
			assert.PanicOn(err)
			return stored
		}
		commit(backends.Record[account]{}, false) // It has no view, and no marker says so.
		store := racing{held, new(int), func(read backends.Record[account]) {
			assert.PanicOn(held.Project(t.Context(), "k", commit(read, true)))
		}}
		one(t, audit.WholeRecord(store).Rebuild, "1 keys with 1 entries: 0 late, 1 missing, 0 different, 0 orphaned, 1 repaired")
		if view, _, err := held.View(t.Context(), "k"); view.Entries != 2 || err != nil {
			t.Errorf("got %+v, %v, want both entries", view, err)
		}
	})
}

// Records that forget their entries have only the rows: all of them look like orphans, and stay. Those of
// a key without a record cannot be removed under a fence.
func TestForgottenEntriesStay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := memory.NewRows[string](ofAccount, entry.ident)
		assert.Must(t, errors.Join(store.Put(t.Context(), "k", []entry{newEntry("a"), newEntry("b")})...))
		view := audit.Rows(store)
		one(t, view.Rebuild, "1 keys with 0 entries: 0 late, 0 missing, 0 different, 2 orphaned")
		view.RemoveOrphans = true
		if sum, err := view.Rebuild(t.Context(), audit.Keys("k")); sum.Wrong() != 2 || err == nil {
			t.Errorf("got %v, %v, want two orphans that cannot be removed", sum, err)
		}
		_, err := store.Commit(t.Context(), "k", backends.Record[account]{}, backends.Record[account]{})
		assert.Must(t, err)
		one(t, view.Rebuild, "1 keys with 0 entries: 0 late, 0 missing, 0 different, 2 orphaned, 2 repaired")
		one(t, view.Verify, "1 keys with 0 entries: 0 late, 0 missing, 0 different, 0 orphaned")
	})
}
