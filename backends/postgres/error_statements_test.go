package postgres_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
)

// breakable are the statements of a DB. Broken ones ask for a column that has their name.
type breakable struct {
	whole   map[string]string // by their names
	replace func(name, text string)
	failed  *atomic.Pointer[string]
}

func (b *breakable) Break(which func(string) bool) {
	for name := range b.whole {
		if which(name) {
			b.replace(name, `SELECT "broken_`+name+`"`)
		}
	}
}

func (b *breakable) Mend() {
	for name, text := range b.whole {
		b.replace(name, text)
	}
}

func (b *breakable) Failed() string {
	if name := b.failed.Swap(nil); name != nil {
		return *name
	}
	return ""
}

// No operation ignores a statement that fails, and none of the statements is needless.
func TestFailures(t *testing.T) {
	t.Parallel()
	var failed atomic.Pointer[string]
	db := newDB(t, func(c *pgxpool.Config) {
		c.ConnConfig.OnPgError = func(_ *pgconn.PgConn, err *pgconn.PgError) bool {
			if _, rest, ok := strings.Cut(err.Message, `column "broken_`); ok {
				name, _, _ := strings.Cut(rest, `"`)
				failed.CompareAndSwap(nil, &name)
			}
			return true
		}
	})
	all, replace := db.Texts()
	statements := &breakable{all, replace, &failed}
	used := storetest.Failures(t, db.Engine("test"), db.Kinds, statements)

	statements.Break(func(name string) bool { return name == "putSingles" }) // Failures puts only several rows.
	used["putSingles"] = db.Engine("test").Put(t.Context(), "k", []durable.StoredRow{{ID: "a", Body: []byte("{}")}}) != nil

	statements.Mend()
	statements.Failed()
	statements.Break(func(name string) bool { return name == "readInRound" }) // Failures joins no round.
	place := db.Engine("test").JoinRound(t.Context(), "k", []string{"a"}, false, storetest.Patience)
	used[statements.Failed()] = place == nil

	for name := range all {
		if !used[name] && name != "update" && name != "settle" && name != "takeTurn" && name != "locked" && name != "checkWitnesses" { // These are for concurrent writes and deliveries.
			t.Errorf("no operation uses the statement %s", name)
		}
	}
}
