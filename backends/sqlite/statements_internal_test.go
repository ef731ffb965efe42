package sqlite

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	sqlite3 "modernc.org/sqlite"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// refused is one more than the number of the first statement that has failed, or 0.
var refused atomic.Int64

func init() {
	sqlite3.MustRegisterScalarFunction("refuse", 1, func(_ *sqlite3.FunctionContext, args []driver.Value) (driver.Value, error) {
		refused.CompareAndSwap(0, 1+args[0].(int64))
		return nil, errors.New("refused by the test")
	})
}

// breakable are the statements of a DB. Each has another that fails.
type breakable struct {
	t      *testing.T
	db     *DB
	broken map[*sql.Stmt]func() // What restores the original.
}

// each calls f for all statements, with the map that has it and where it was prepared.
func (b *breakable) each(f func(all statements, name statement, conn preparer)) {
	b.db.writeLock <- struct{}{}
	defer func() { <-b.db.writeLock }()
	s, err := b.db.sessionLocked(b.t.Context())
	if err != nil {
		b.t.Fatal(err)
	}
	for name := range s.stmts {
		if name != commit && name != rollback { // A failed COMMIT stops the DB, and a failed ROLLBACK has no consequence.
			f(s.stmts, name, s.Conn)
		}
	}
	for name := range readSQL {
		f(b.db.readStmts, name, b.db.readers)
	}
}

func textOf(name statement) string { return writeSQL[name] + readSQL[name] }

func (b *breakable) Break(which func(string) bool) {
	b.each(func(all statements, name statement, conn preparer) {
		if whole := all[name]; which(textOf(name)) {
			broken, err := conn.PrepareContext(b.t.Context(), fmt.Sprintf("SELECT refuse(%d)", name))
			if err != nil {
				b.t.Fatal(err)
			}
			all[name], b.broken[broken] = broken, func() { all[name] = whole }
		}
	})
}

func (b *breakable) Mend() {
	for broken, restore := range b.broken {
		restore()
		broken.Close()
	}
	clear(b.broken)
}

func (b *breakable) Failed() string {
	if n := refused.Swap(0); n > 0 {
		return textOf(statement(n - 1))
	}
	return ""
}

// No operation ignores a statement that fails, and none of the statements is needless.
func TestFailures(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	all := &breakable{t, db, map[*sql.Stmt]func(){}}
	used := storetest.Failures(t, engine{db, "test"}, db.Kinds, all)
	used[failPage(t, all)] = true

	all.each(func(_ statements, name statement, _ preparer) {
		if !used[textOf(name)] {
			t.Errorf("no operation uses this statement: %s", textOf(name))
		}
	})
}

// failPage breaks the search for the indexes, which no operation of storetest.Failures makes. It checks that a page then
// fails, and returns the statement that has failed.
func failPage(t *testing.T, all *breakable) string {
	t.Helper()
	all.Break(func(text string) bool { return text == readSQL[selectRowIndexes] })
	defer all.Mend()

	_, err := engine{all.db, "test"}.PageRows(t.Context(), "k", rowstore.Range{From: 1, To: 1})
	if err == nil {
		t.Error("a page ignores the failed search for its index")
	}
	return all.Failed()
}
