package sqlite

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// commitEntries adds n entries of 300 bytes to the log of "k", which has length of them.
func commitEntries(t *testing.T, e durable.LogEngine, read backends.Fence, length, n int) backends.Fence {
	t.Helper()
	added := make([]durable.StoredEntry, n)
	for i := range added {
		added[i] = durable.StoredEntry{Pos: int64(length + i), ID: fmt.Sprintf("%09d", length+i), Body: []byte(strings.Repeat("x", 300))}
	}
	fence, _, err := e.CommitLog(t.Context(), "k", read, []byte{}, added)
	if err != nil {
		t.Fatal(err)
	}
	return fence
}

// Law SafeTrimming: what was trimmed makes room for as much again, and so does what was deleted.
func TestTrimMakesRoom(t *testing.T) {
	t.Parallel()
	const entries = 5000
	db, _ := openFile(t)
	e := db.Kind("test")
	pages := func() (used int) {
		t.Helper()
		var all, free int
		if err := db.pool().QueryRow("SELECT page_count, freelist_count FROM pragma_page_count, pragma_freelist_count").Scan(&all, &free); err != nil {
			t.Fatal(err)
		}
		return all - free
	}
	empty := pages()
	fence := commitEntries(t, e, 0, 0, entries)
	full := pages() - empty
	if first, _, err := e.TrimLog(t.Context(), "k", entries); first != entries-1 || err != nil {
		t.Fatalf("got %d, %v, want all but the last trimmed", first, err)
	}
	if kept := pages() - empty; kept > full/5 {
		t.Errorf("got %d of %d pages in use, want at most a fifth", kept, full)
	} else {
		t.Logf("%d bytes stay of an entry", kept*4096/entries)
	}
	if err := e.DeleteLog(t.Context(), "k", fence); err != nil || pages() > empty+1 { // One for the table of fences.
		t.Errorf("deleted: got %v, and %d pages in use, want %d", err, pages(), empty)
	}
}

// Law SafeTrimming: a log is trimmed while a view is being registered, which has no mark there yet.
func TestTrimWhileAViewIsRegistered(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	e := db.Kind("test")
	insertLogs(t, db, marksPerPage)
	commitEntries(t, e, 0, 0, 3) // The last key.
	some := func(tx *tx) error {
		_, err := tx.registerPage("test", "view")
		return err
	}
	if errs := db.commit(t.Context(), []write{some}); errs[0] != nil {
		t.Fatal(errs[0])
	}
	if first, lacking, err := e.TrimLog(t.Context(), "k", 2); first != 0 || lacking != "view" || err != nil {
		t.Errorf("got %d, held up by %q, %v, want the new view to hold it up", first, lacking, err)
	}
}

// Law AtomicDeletion: a call that deletes a log stops on the way. The next one does the rest, also
// if its own log is not there.
func TestDeleteGoesOn(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	e := db.Kind("test")
	if err := e.Register(t.Context(), "view"); err != nil {
		t.Fatal(err)
	}
	fence := commitEntries(t, e, 0, 0, 2*entriesPerPage+1)
	stopped := func(tx *tx) error {
		takeErr := tx.execFenced(detachLog, "test", "k", int64(fence))
		_, someErr := tx.deletePage("test")
		return errors.Join(takeErr, someErr)
	}
	if errs := db.commit(t.Context(), []write{stopped}); errs[0] != nil {
		t.Fatal(errs[0])
	}
	want := func(what string, entries, logs, marks int) {
		t.Helper()
		var gotEntries, gotLogs, gotMarks int
		err := db.readers.QueryRow("SELECT (SELECT count(*) FROM entry), (SELECT count(*) FROM log), (SELECT count(*) FROM mark)").Scan(&gotEntries, &gotLogs, &gotMarks)
		if err != nil || gotEntries != entries || gotLogs != logs || gotMarks != marks {
			t.Errorf("%s: got %d entries, %d logs, %d marks, %v, want %d, %d, %d", what, gotEntries, gotLogs, gotMarks, err, entries, logs, marks)
		}
	}
	want("stopped", entriesPerPage+1, 1, 0)
	next := commitEntries(t, e, 0, 0, 3)
	want("a new log", entriesPerPage+4, 2, 1)
	if log, err := e.ReadLog(t.Context(), "k", []string{"000000002", "000001500"}); log.Len != 3 || len(log.Found) != 1 || err != nil {
		t.Errorf("got %+v, %v, want nothing of the old log", log, err)
	}
	if err := e.DeleteLog(t.Context(), "k", fence); !errors.Is(err, backends.ErrConflict) {
		t.Errorf("once more: got %v, want a conflict", err)
	}
	want("the old one is gone", 3, 1, 1)
	if err := e.DeleteLog(t.Context(), "k", next); err != nil {
		t.Fatal(err)
	}
	want("both are gone", 0, 0, 0)
}
