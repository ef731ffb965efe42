package postgres_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
)

// longer commits a log of several entries.
func (r race) longer(entries int) backends.Log[int, string, string] {
	r.Helper()
	log := backends.Log[int, string, string]{}
	for range entries {
		log = appended(log)
	}
	log, err := r.store.Commit(r.Context(), "k", backends.Log[int, string, string]{}, log)
	if err != nil {
		r.Fatal(err)
	}
	return log
}

func (r race) show(log backends.Log[int, string, string], move backends.Move) {
	r.Helper()
	if _, err := r.store.Move(r.Context(), "k", log.Marks[0], move); err != nil {
		r.Fatal(err)
	}
}

// Law SafeTrimming: a view is registered while a log is being trimmed. It begins where the log does.
func TestRegisterWhileTrimming(t *testing.T) {
	t.Parallel()
	r := newRace(t)
	r.show(r.longer(5), backends.Move{Shown: 5})
	r.run(func() error { return r.db.TrimIn(t.Context(), r.tx, "k", 3) }, func() error { return r.store.Register(t.Context(), "late") })
	log, err := r.store.Read(t.Context(), "k")
	if late, _ := log.Mark("late"); err != nil || log.First != 3 || late.First != 3 || late.Shown != 3 {
		t.Errorf("got a log from %d, with %+v, %v, want both to begin at 3", log.First, late, err)
	}
}

// Law AtomicDeletion: a log is deleted while a view that is being registered makes its mark.
func TestDeleteWhileRegistering(t *testing.T) {
	t.Parallel()
	r := newRace(t)
	log := r.longer(5)
	run(t, admin, r.db.In("INSERT INTO SCHEMA.log_view (kind, name) VALUES ('test', 'late')"))
	r.run(func() error { return r.db.MakeMarksIn(t.Context(), r.tx, "late") }, func() error { return r.store.Delete(t.Context(), "k", log) })
	var left int
	err := admin.QueryRow(t.Context(), r.db.In("SELECT (SELECT count(*) FROM SCHEMA.mark) + (SELECT count(*) FROM SCHEMA.entry) + (SELECT count(*) FROM SCHEMA.log)")).Scan(&left)
	if left != 0 || err != nil {
		t.Errorf("got %d rows left, %v, want none", left, err)
	}
}

// Law SafeTrimming: after a vacuum, what was trimmed makes room for as much again. It is not
// parallel, because a vacuum leaves what an open transaction of another test could still see.
func TestTrimMakesRoom(t *testing.T) {
	const entries = 3000
	r := newRace(t)
	grow := func(log backends.Log[int, string, string]) (backends.Log[int, string, string], int) {
		t.Helper()
		next := log
		for range entries {
			next = next.Append(fmt.Sprint(next.Len), strings.Repeat("x", 1000), 0)
		}
		stored, err := r.store.Commit(t.Context(), "k", log, next)
		if err != nil {
			t.Fatal(err)
		}
		r.show(stored, backends.Move{Shown: stored.Len})
		var size int
		if err := admin.QueryRow(t.Context(), r.db.In("SELECT pg_relation_size('SCHEMA.entry')")).Scan(&size); err != nil {
			t.Fatal(err)
		}
		return stored, size
	}
	log, before := grow(backends.Log[int, string, string]{})
	if _, err := r.store.Trim(t.Context(), "k", entries); err != nil {
		t.Fatal(err)
	}
	run(t, admin, r.db.In("VACUUM SCHEMA.entry"))
	if _, after := grow(log); after > before*5/4 {
		t.Errorf("got %d bytes, want little more than the %d of before", after, before)
	}
}
