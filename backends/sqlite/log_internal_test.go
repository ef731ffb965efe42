package sqlite

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// cost is what a call costs: statements, transactions, and what is written.
type cost struct {
	Stats
	bytes int64
}

// TestLogsCostTheirBatches compares the cost of a commit, and of a move, to a log of 100 entries
// with that of 10,000 (law BoundedWork).
func TestLogsCostTheirBatches(t *testing.T) {
	t.Parallel()
	commits, moves, laterCommits, laterMoves := costs(t, func(n int) string { return fmt.Sprintf("%09d", n) })
	if commits != laterCommits || moves != laterMoves {
		t.Errorf("a commit and a move: got %+v, %+v with 10,000 entries, want %+v, %+v, as with 100", laterCommits, laterMoves, commits, moves)
	}
}

// With identities in no order, each entry costs at most one more page: that of the index in which
// its identity is.
func TestLogsWithRandomIdentities(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	commits, moves, laterCommits, laterMoves := costs(t, func(int) string { return fmt.Sprintf("%016x", random.Uint64()) })
	const page = 4096 + 24 // With its header in the WAL.
	most := commits
	most.bytes += batch * page
	if laterCommits.Stats != commits.Stats || laterCommits.bytes > most.bytes || laterMoves != moves {
		t.Errorf("a commit and a move: got %+v, %+v with 10,000 entries, want at most %+v, %+v", laterCommits, laterMoves, most, moves)
	}
}

// batch is the number of entries in the commits that are measured.
const batch = 8

// costs returns the median costs of a commit and a move with 100 entries, and with 10,000. Medians,
// because now and then a page is full and becomes two.
func costs(t *testing.T, id func(n int) string) (commits, moves, laterCommits, laterMoves cost) {
	t.Helper()
	db, path := openFile(t)
	e := db.Kind("test")
	var fence backends.Fence
	var mark backends.Mark
	length := 0
	commit := func(n int) {
		added := make([]durable.StoredEntry, n)
		for i := range added {
			added[i] = durable.StoredEntry{Pos: int64(length), ID: id(length), Body: []byte("entry")}
			length++
		}
		stored, marks, err := e.CommitLog(t.Context(), "k", fence, []byte("state"), added)
		if err != nil {
			t.Fatal(err)
		}
		fence, mark = stored, marks[0]
	}
	move := func() {
		moved, err := e.MoveMark(t.Context(), "k", mark, backends.Move{Shown: int64(length)})
		if err != nil || moved.Behind {
			t.Fatalf("got %+v, %v, want it to show all", moved, err)
		}
	}
	measure := func(do func()) cost {
		if _, err := db.pool().Exec("PRAGMA wal_checkpoint(TRUNCATE)"); err != nil {
			t.Fatal(err)
		}
		before := db.Stats()
		do()
		log, err := os.Stat(path + "-wal")
		if err != nil {
			t.Fatal(err)
		}
		after := db.Stats()
		return cost{Stats{
			Operations: after.Operations - before.Operations, Transactions: after.Transactions - before.Transactions, Statements: after.Statements - before.Statements,
		}, log.Size()}
	}
	medians := func() (cost, cost) {
		var commits, moves []cost
		for range 9 {
			commits, moves = append(commits, measure(func() { commit(batch) })), append(moves, measure(move))
		}
		byBytes := func(a, b cost) int { return cmp.Compare(a.bytes, b.bytes) }
		slices.SortFunc(commits, byBytes)
		slices.SortFunc(moves, byBytes)
		return commits[4], moves[4]
	}
	if err := e.Register(t.Context(), "view"); err != nil {
		t.Fatal(err)
	}
	commit(100)
	move()
	commits, moves = medians()
	commit(10_000 - length)
	move()
	laterCommits, laterMoves = medians()
	t.Logf("a commit: %+v, a move: %+v", laterCommits, laterMoves)
	return commits, moves, laterCommits, laterMoves
}

// TestRegisterGoesOn registers a view of more logs than get its mark in one transaction, after a
// call that has stopped on the way.
func TestRegisterGoesOn(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	e := db.Kind("test")
	const logs = 3*marksPerPage + 1
	insertLogs(t, db, logs)
	stopped := func(tx *tx) error {
		_, err := tx.registerPage("test", "view")
		return err
	}
	if errs := db.commit(t.Context(), []write{stopped}); errs[0] != nil {
		t.Fatal(errs[0])
	}
	if _, err := db.pool().Exec("UPDATE log_view SET registered = registered - 3600000"); err != nil {
		t.Fatal(err)
	}
	if lag, err := e.LagOf(t.Context(), "view"); lag.Pending != logs || lag.Entries != logs || lag.Age < time.Hour || err != nil {
		t.Errorf("an hour after the interruption: got %+v, %v, want %d keys and entries of that age", lag, err, logs)
	}
	for range 2 {
		before := db.Stats().Transactions
		if err := e.Register(t.Context(), "view"); err != nil {
			t.Fatal(err)
		}
		var marks int
		if err := db.readers.QueryRow("SELECT count(*) FROM mark WHERE behind = 1").Scan(&marks); marks != logs || err != nil {
			t.Errorf("got %d marks, %v, want %d", marks, err, logs)
		}
		t.Logf("%d transactions", db.Stats().Transactions-before)
	}
}

func insertLogs(t *testing.T, db *DB, logs int) {
	t.Helper()
	if _, err := db.pool().Exec(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?)
		INSERT INTO log (kind, key, fence, len, state) SELECT 'test', i, 1, 1, x'' FROM n`, logs); err != nil {
		t.Fatal(err)
	}
}

// TestDropGoesOn drops a view of many logs, after a call that has stopped on the way, and after the
// name was registered again.
func TestDropGoesOn(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	e := db.Kind("test")
	const logs = 2*marksPerPage + 1
	insertLogs(t, db, logs)
	if err := e.Register(t.Context(), "view"); err != nil {
		t.Fatal(err)
	}
	stopped := func(tx *tx) error {
		_, dropErr := tx.execStmt(dropView, "test", "view")
		_, someErr := tx.dropPage("test")
		return errors.Join(dropErr, someErr)
	}
	if errs := db.commit(t.Context(), []write{stopped}); errs[0] != nil {
		t.Fatal(errs[0])
	}
	want := func(what string, marks, views int, behind int64) {
		t.Helper()
		var gotMarks, gotViews int
		countErr := db.readers.QueryRow("SELECT (SELECT count(*) FROM mark), (SELECT count(*) FROM log_view)").Scan(&gotMarks, &gotViews)
		gotBehind, gotLogs, err := e.Progress(t.Context(), "view")
		if err := errors.Join(countErr, err); err != nil || gotMarks != marks || gotViews != views || gotBehind != behind || gotLogs != logs {
			t.Errorf("%s: got %d marks, %d views, %d of %d logs behind, %v, want %d, %d, %d of %d", what, gotMarks, gotViews, gotBehind, gotLogs, err, marks, views, behind, logs)
		}
	}
	want("stopped", logs-marksPerPage, 1, logs)
	if err := e.Register(t.Context(), "view"); err != nil {
		t.Fatal(err)
	}
	want("registered again", 2*logs-marksPerPage, 2, logs)
	log, err := e.ReadLog(t.Context(), "7", nil)
	if err != nil || len(log.Marks) != 1 {
		t.Fatalf("got %+v, %v, want the mark of the new view", log.Marks, err)
	}
	if _, err := e.MoveMark(t.Context(), "7", log.Marks[0], backends.Move{Shown: 1}); err != nil {
		t.Fatal(err)
	}
	if err := e.Drop(t.Context(), "another"); err != nil {
		t.Fatal(err)
	}
	want("the old one is gone", logs, 1, logs-1)
	if err := e.Drop(t.Context(), "view"); err != nil {
		t.Fatal(err)
	}
	want("both are gone", 0, 0, logs)
}

// TestSince: the table says since when a view is behind. A commit leaves that alone if it is behind
// already.
func TestSince(t *testing.T) {
	t.Parallel()
	const longAgo = 1_000_000_000_000
	db, _ := openFile(t)
	e := db.Kind("test")
	if err := e.Register(t.Context(), "view"); err != nil {
		t.Fatal(err)
	}
	var record durable.StoredRecord
	var log backends.Fence
	var mark backends.Mark
	length := int64(0)
	commit := func() {
		var recordErr, logErr error
		record, recordErr = e.Commit(t.Context(), "k", record.Fence, durable.StoredRecord{Behind: true, Body: []byte{}})
		var marks []backends.Mark
		log, marks, logErr = e.CommitLog(t.Context(), "k", log, []byte{}, []durable.StoredEntry{{Pos: length, ID: fmt.Sprint(length), Body: []byte{}}})
		if err := errors.Join(recordErr, logErr); err != nil {
			t.Fatal(err)
		}
		mark, length = marks[0], length+1
	}
	want := func(what string, old bool) {
		t.Helper()
		for _, table := range []string{"record", "mark"} {
			var since int64
			if err := db.readers.QueryRow("SELECT since FROM " + table).Scan(&since); err != nil || (since == longAgo) != old || since < longAgo {
				t.Errorf("%s, %s: got %d, %v, want what was there: %v", table, what, since, err, old)
			}
		}
	}
	commit()
	want("new", false)
	if _, err := db.pool().Exec("UPDATE record SET since = ?1; UPDATE mark SET since = ?1", longAgo); err != nil {
		t.Fatal(err)
	}
	commit()
	want("behind already", true)
	settleErr := e.Settle(t.Context(), "k", record.Fence, nil, nil)
	_, moveErr := e.MoveMark(t.Context(), "k", mark, backends.Move{Shown: length})
	if err := errors.Join(settleErr, moveErr); err != nil {
		t.Fatal(err)
	}
	record.Fence++
	commit()
	want("behind again", false)
}
