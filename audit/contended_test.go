package audit_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
)

// grow commits one more entry to "k".
func grow(ctx context.Context, store backends.Store[string, account], behind bool) backends.Record[account] {
	read, err := store.Read(ctx, "k")
	must(err)
	body, _, _ := add(read.Body, newEntry(fmt.Sprint(len(read.Body.Entries))))
	stored, err := store.Commit(ctx, "k", read, backends.Record[account]{Body: body, Behind: behind})
	must(err)
	return stored
}

// A writer commits before every write of Rebuild, so that each of them conflicts. The view counts as
// repaired only if the writer also projects.
func TestRebuildOfRecordsLosesEveryRace(t *testing.T) {
	t.Parallel()
	for _, projects := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			ctx := t.Context()
			whole := memory.New[string](func(a account) shown { return shown{Entries: len(a.Entries)} })
			byRow := memory.NewRows[string](ofAccount, entry.ident)
			grow(ctx, whole, false)
			grow(ctx, byRow, false)
			for name, view := range map[string]audit.View[string, string]{
				"object": audit.WholeRecord(objects{whole, slow{func(string) {
					if record := grow(ctx, whole, true); projects {
						must(whole.Project(ctx, "k", record))
					}
				}}}),
				"rows": audit.Rows(rows{byRow, slow{func(string) {
					if record := grow(ctx, byRow, true); projects {
						_, err := byRow.ProjectRows(ctx, "k", record)
						must(err)
					}
				}}}),
			} {
				if sum, err := view.Rebuild(ctx, audit.Keys("k")); sum.Missing != 1 || (err == nil) != projects || (sum.Wrong() == 0) != projects {
					t.Errorf("%s: got %v, %v, want one missing, repaired: %v", name, sum, err, projects)
				}
			}
		})
	}
}
