package postgres_test

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
)

// Laws DiscoverableBacklog and JointCheckpoints: commits advance, flag and return the marks of their own
// kind, alone or in a shared statement. They neither lock nor return those of a dropped view, and do not
// lock one with a backlog.
func TestMarksOfCommits(t *testing.T) {
	t.Parallel()
	type commit struct {
		postgres.Append
		lagging bool // The view y has a backlog.
		want    string
	}
	x, both := []string{"x", "unknown"}, []string{"x", "y"}
	for name, commits := range map[string][]commit{
		"alone":          {{postgres.Append{Kind: "a", Idle: x}, false, "[x 2 false y 1 true]"}},
		"alone, lagging": {{postgres.Append{Kind: "a", Idle: both}, true, "[x 2 false y 0 true]"}},
		"one kind": {
			{postgres.Append{Kind: "a", Idle: both}, false, "[x 2 false y 2 false]"},
			{postgres.Append{Kind: "a", Idle: both}, true, "[x 2 false y 0 true]"},
			{postgres.Append{Kind: "a", Idle: x}, false, "[x 2 false y 1 true]"},
			{postgres.Append{Kind: "a"}, true, "[x 1 true y 0 true]"},
		},
		"two kinds": {
			{postgres.Append{Kind: "b", Idle: x}, true, "[x 2 false y 0 true]"},
			{postgres.Append{Kind: "a", Idle: x}, false, "[x 2 false y 1 true]"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db, ctx := newDB(t, nil), t.Context()
			var appends []postgres.Append
			for i, c := range commits {
				e := db.Engine(c.Kind)
				c.Key = fmt.Sprint(i)
				for _, view := range []string{"dropped", "x", "y"} {
					assert.Must(t, e.Register(ctx, view))
				}
				fence, marks, err := e.CommitLog(ctx, c.Key, 0, []byte("0"), []durable.StoredEntry{{ID: "first", Body: []byte("0")}})
				assert.Must(t, err)
				for _, mark := range marks {
					if mark.View != "y" || !c.lagging {
						assert.Value(e.MoveMark(ctx, c.Key, mark, backends.Move{Shown: 1}))
					}
				}
				c.Fence = fence
				appends = append(appends, c.Append)
			}
			run(t, admin, db.In("UPDATE SCHEMA.log_view SET name = NULL, next = '' WHERE name = 'dropped'"))
			other := assert.Value(admin.Begin(ctx))
			defer other.Rollback(ctx)
			assert.Value(other.Exec(ctx, db.In("SELECT FROM SCHEMA.mark WHERE behind OR view IN (SELECT id FROM SCHEMA.log_view WHERE name IS NULL) FOR UPDATE")))
			read := func(a postgres.Append) []backends.Mark {
				return byView(assert.Value(db.Engine(a.Kind).ReadLog(ctx, a.Key, a.Idle)).Marks)
			}
			var before [][]backends.Mark
			for _, a := range appends {
				before = append(before, read(a))
			}

			for i, marks := range assert.Value(db.AppendTogether(ctx, appends)) {
				assert.Equal(t, fmt.Sprint(byView(marks)), fmt.Sprint(read(appends[i])))
				var got []any
				for j, mark := range marks {
					got = append(got, mark.View, mark.Shown, mark.Behind)
					if old := before[i][j]; (mark.Fence != old.Fence) != (mark.Shown > old.Shown) {
						t.Errorf("got %+v after %+v, want a new fence if and only if it has advanced", mark, old)
					}
				}
				assert.Equal(t, fmt.Sprint(got), commits[i].want)
			}
		})
	}
}

// byView sorts marks in place.
func byView(marks []backends.Mark) []backends.Mark {
	slices.SortFunc(marks, func(a, b backends.Mark) int { return cmp.Compare(a.View, b.View) })
	return marks
}
