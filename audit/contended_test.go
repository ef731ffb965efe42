package audit_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
)

// grow commits one more entry to "k".
func grow(ctx context.Context, store backends.Store[string, account], behind bool) backends.Record[account] {
	read, err := store.Read(ctx, "k")
	assert.PanicOn(err)
	body, _, _ := add(read.Body, newEntry(fmt.Sprint(len(read.Body.Entries))))
	stored, err := store.Commit(ctx, "k", read, backends.Record[account]{Body: body, Behind: behind})
	assert.PanicOn(err)
	return stored
}

// A writer commits before every write of Rebuild, so that each of them conflicts. The view counts as
// repaired only if the writer also projects, and as late if it leaves the record pending.
func TestRebuildOfRecordsLosesEveryRace(t *testing.T) {
	t.Parallel()
	tests := []struct {
		marks, projects     bool
		late, mended, wrong int
	}{{true, true, 0, 1, 0}, {true, false, 1, 0, 0}, {false, false, 0, 0, 1}}
	for _, tt := range tests {
		synctest.Test(t, func(t *testing.T) {
			ctx := t.Context()
			whole := memory.New[string](func(a account) shown { return shown{Entries: len(a.Entries)} })
			byRow := memory.NewRows[string](ofAccount, entry.ident)
			grow(ctx, whole, false)
			grow(ctx, byRow, false)
			for name, view := range map[string]audit.View[string, string]{
				"object": audit.WholeRecord(objects{whole, slow{func(string) {
					if record := grow(ctx, whole, tt.marks); tt.projects {
						assert.PanicOn(whole.Project(ctx, "k", record))
					}
				}}}),
				"rows": audit.Rows(rows{byRow, slow{func(string) {
					if record := grow(ctx, byRow, tt.marks); tt.projects {
						_, err := byRow.ProjectRows(ctx, "k", record)
						assert.PanicOn(err)
					}
				}}}),
			} {
				if sum, err := view.Rebuild(ctx, audit.Keys("k")); sum.Late != tt.late || sum.Mended != tt.mended || sum.Wrong() != tt.wrong || (err == nil) != tt.marks {
					t.Errorf("%s: got %v, %v, want %+v", name, sum, err, tt)
				}
			}
		})
	}
}

// busyObjects and busyRows commit and project after every read, so no read is ever current.
type (
	busyObjects struct {
		*memory.Store[string, account, shown]
	}
	busyRows struct {
		*memory.RowStore[string, account, string, entry]
	}
)

func (s busyObjects) Read(ctx context.Context, key string) (backends.Record[account], error) {
	record, err := s.Store.Read(ctx, key)
	return record, errors.Join(err, s.Project(ctx, key, grow(ctx, s.Store, true)))
}

func (s busyRows) Read(ctx context.Context, key string) (backends.Record[account], error) {
	record, err := s.RowStore.Read(ctx, key)
	assert.PanicOn(err)
	_, err = s.ProjectRows(ctx, key, grow(ctx, s.RowStore, true))
	return record, err
}

func TestRecordsWithAContinuousWriter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		whole := memory.New[string](func(a account) shown { return shown{Entries: len(a.Entries)} })
		grow(t.Context(), whole, false)
		one(t, audit.WholeRecord(busyObjects{whole}).Rebuild, "1 keys with 1 entries: 1 late, 0 missing, 0 different, 0 orphaned")

		byRow := memory.NewRows[string](ofAccount, entry.ident)
		grow(t.Context(), byRow, false)
		assert.Must(t, errors.Join(byRow.Put(t.Context(), "k", []entry{{ID: "0", N: -1}, newEntry("orphan")})...))
		one(t, audit.Rows(busyRows{byRow}).Rebuild, "1 keys with 5 entries: 0 late, 0 missing, 1 different, 1 orphaned")
	})
}
