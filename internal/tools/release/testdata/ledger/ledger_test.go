// Package ledger is a user's code. The install tests copy it into a module outside the checkout.
package ledger

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

var fixtures = flag.String("fixtures", "", "the folder with a dump of each release's SQLite file")

type store = *durable.Store[string, []string, string]

func add(entries []string, e string) ([]string, struct{}, bool) {
	if slices.Contains(entries, e) {
		return entries, struct{}{}, false
	}
	return append(slices.Clip(entries), e), struct{}{}, true
}

var write = projected.WholeRecord(
	fold.New[*backends.Error](func(e string) string { return e }, store.Read, backends.Step(add), store.Commit, schedule.Recurs(3)),
	backends.Record[[]string].Pending,
	store.Project,
)

func TestWriteAndProject(t *testing.T) {
	for release, want := range map[string]string{"new": "b+c", "38d6b10": "a+b+c", "b655c3e": "a+b+c", "c609059": "a+b+c"} {
		t.Run(release, func(t *testing.T) {
			ctx, file := t.Context(), filepath.Join(t.TempDir(), "ledger.db")
			if release != "new" {
				if err := restore(ctx, release, file); err != nil {
					t.Fatal(err)
				}
			}
			db, err := sqlite.Open(ctx, file, sqlite.Config{})
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			s := durable.New[string](db.Kind(sqlite.DefaultKind), func(entries []string) string { return strings.Join(entries, "+") })
			if _, err := write.Provide(s).Call(ctx, "stale", []string{"b", "c"}); err != nil {
				t.Fatal(err)
			}
			if got, _, err := s.View(ctx, "stale"); got != want || err != nil {
				t.Errorf("got view %q, %v, want %q", got, err, want)
			}
		})
	}
}

func restore(ctx context.Context, release, file string) error {
	dump, err := os.ReadFile(filepath.Join(*fixtures, release+".sql"))
	if err != nil {
		return err
	}
	db, err := sql.Open("sqlite", file)
	if err != nil {
		return err
	}
	_, err = db.ExecContext(ctx, string(dump))
	return errors.Join(err, db.Close())
}
