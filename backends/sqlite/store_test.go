package sqlite_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sqlite"
)

// 64 writers write to 64 keys. Writes that wait share a transaction, and so a sync.
func TestGroupCommit(t *testing.T) {
	t.Parallel()
	const writers, each = 64, 20
	db := open(t, newFile(t), sqlite.Config{})
	s := kinds[0].Of(db)
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			var record storetest.Record
			for n := range each {
				next := record
				next.Body, _, _ = storetest.With(record.Body, storetest.Entry{ID: fmt.Sprint(n)})
				var err error
				if record, err = s.Commit(t.Context(), fmt.Sprint(w), record, next); err != nil {
					t.Errorf("commit: %v", err)
				}
			}
		})
	}
	all.Wait()
	got := db.Stats()
	if got.Operations != writers*each || got.Statements != writers*each || got.Transactions > writers*each/3 {
		t.Errorf("got %+v, want %d operations in far fewer transactions", got, writers*each)
	}
	t.Logf("%.3f transactions a commit", float64(got.Transactions)/float64(got.Operations))
}

// A commit is one statement. A projection is one transaction, in which up to 64 rows share a
// statement.
func TestStatements(t *testing.T) {
	t.Parallel()
	const n, inserts = 64 + 8 + 1, 3
	body := storetest.Log{}
	for i := range n {
		body, _, _ = storetest.With(body, storetest.Entry{ID: fmt.Sprint(i)})
	}
	tests := []struct {
		name                 string
		kind                 int
		project              bool
		statements, syncsTwo uint64
	}{
		{"commit", 0, false, 1, 1},
		{"commit and project a view", 0, true, 1 + 2, 2},
		{"commit and project rows", 1, true, 1 + inserts + 1, 3},
		{"commit and project rows at once", 2, true, 1 + inserts + 1, 2},
	}
	for _, tt := range tests {
		db := open(t, newFile(t), sqlite.Config{})
		s := kinds[tt.kind].Of(db)
		record, err := s.Commit(t.Context(), "k", storetest.Record{}, storetest.Record{Body: body, Behind: true})
		if tt.project && err == nil {
			_, err = s.Project(t.Context(), "k", record)
		}
		if got := db.Stats(); err != nil || got.Statements != tt.statements || got.Transactions != tt.syncsTwo {
			t.Errorf("%s: got %+v, %v, want %d statements in %d transactions", tt.name, got, err, tt.statements, tt.syncsTwo)
		}
	}
}

func TestManyRows(t *testing.T) {
	t.Parallel()
	db := open(t, newFile(t), sqlite.Config{})
	storetest.ManyRows(t, kinds[2].Of(db), func() uint64 { return db.Stats().Transactions })
}
