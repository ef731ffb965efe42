package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
)

// One record of a group is locked for longer than the lock timeout. The statement fails, and then
// all other records are written.
func TestNeighbours(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	pool := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
		c.ConnConfig.RuntimeParams["lock_timeout"] = "20ms"
	})
	db := open(t, pool, config)
	for _, err := range db.CommitTogether(t.Context(), []string{"a", "b", "c", "b"}, nil) {
		if err != nil && !errors.Is(err, backends.ErrConflict) {
			t.Fatal(err)
		}
	}
	s := kinds[0].Of(db)
	keys := []string{"c", "b", "a"}
	fences := fencesOf(t, s, keys)
	lock(t, pool, config, "b")
	errs := db.CommitTogether(t.Context(), append(keys, "nobody"), append(fences, 1))
	want := []error{nil, backends.ErrRefused, nil, backends.ErrConflict}
	for i, err := range errs {
		if !errors.Is(err, want[i]) {
			t.Errorf("write %d: got %v, want %v", i, err, want[i])
		}
	}
}

// A statement has several writes for one key. Exactly one of them is done, and the others fail with
// a conflict.
func TestTwiceInAGroup(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	s := kinds[0].Of(db)
	wantOne := func(errs []error) {
		t.Helper()
		var conflicts int
		for _, err := range errs {
			if errors.Is(err, backends.ErrConflict) {
				conflicts++
			} else if err != nil {
				t.Error(err)
			}
		}
		if conflicts != len(errs)-1 {
			t.Errorf("got %v, want one done and the others conflicts", errs)
		}
	}
	wantOne(db.CommitTogether(t.Context(), []string{"k", "k", "k"}, nil))
	wantOne(db.CommitTogether(t.Context(), []string{"k", "k", "k"}, fencesOf(t, s, []string{"k", "k", "k"})))
}

// The statement has each row twice, as when two puts of one page share it.
func TestOverlappingPutsKeepTheirOrder(t *testing.T) {
	t.Parallel()
	e := newDB(t, nil).Engine("test")
	var rows []durable.StoredRow
	for _, id := range numbered(200) {
		rows = append(rows, durable.StoredRow{ID: id, Body: []byte{}})
	}
	assert.Must(t, e.Put(t.Context(), "k", slices.Concat(rows, rows)))
	assert.Equal(t, fmt.Sprint(assert.Value(e.Rows(t.Context(), "k"))), fmt.Sprint(rows))
}

func fencesOf(t *testing.T, s storetest.Subject, keys []string) []backends.Fence {
	t.Helper()
	fences := make([]backends.Fence, len(keys))
	for i, key := range keys {
		fences[i] = mustRead(t, s, key).Fence
	}
	return fences
}

// Two DBs write the same keys in different orders. If there were a deadlock, a statement would be
// refused.
func TestGroupsDoNotDeadlock(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	config.LockTimeout = storetest.Patience
	var keys []string
	for n := range 50 {
		keys = append(keys, fmt.Sprint(n))
	}
	first := open(t, newPool(t, server.ConnString("postgres"), nil), config)
	for _, err := range first.CommitTogether(t.Context(), keys, nil) {
		if err != nil {
			t.Fatal(err)
		}
	}
	second := open(t, newPool(t, server.ConnString("postgres"), nil), config)
	var all sync.WaitGroup
	for i, db := range []*postgres.DB{first, second, first, second} {
		order := append(slices.Clone(keys[i*12:]), keys[:i*12]...)
		if i%2 == 1 {
			slices.Reverse(order)
		}
		s := kinds[0].Of(db)
		all.Go(func() {
			for range 20 {
				for _, err := range db.CommitTogether(t.Context(), order, fencesOf(t, s, order)) {
					if err != nil && !errors.Is(err, backends.ErrConflict) {
						t.Error(err)
					}
				}
			}
		})
	}
	all.Wait()
	if got := first.Stats().Transactions + second.Stats().Transactions; got != 1+4*20 {
		t.Errorf("transactions: got %d, want %d: no statement was refused and run again", got, 1+4*20)
	}
}

func TestGroupCommit(t *testing.T) {
	t.Parallel()
	const writers, each = 64, 20
	db := newDB(t, nil)
	s := kinds[0].Of(db)
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			var record storetest.Record
			for range each {
				var err error
				if record, err = s.Commit(t.Context(), fmt.Sprint(w), record, record); err != nil {
					t.Errorf("commit: %v", err)
				}
			}
		})
	}
	all.Wait()
	got := db.Stats()
	if got.Operations != writers*each || got.Transactions > writers*each/3 {
		t.Errorf("got %+v, want %d operations in far fewer transactions", got, writers*each)
	}
	t.Logf("%.3f transactions a commit", float64(got.Transactions)/float64(got.Operations))
}

// statements counts the round trips of a pool, and its statements without BEGIN, COMMIT and settings.
type statements struct{ trips, statements atomic.Int64 }

func (s *statements) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	s.trips.Add(1)
	return ctx
}

func (s *statements) TraceBatchQuery(_ context.Context, _ *pgx.Conn, data pgx.TraceBatchQueryData) {
	if !strings.HasPrefix(data.SQL, "BEGIN") && data.SQL != "COMMIT" && !strings.Contains(data.SQL, "plan_cache_mode") {
		s.statements.Add(1)
	}
}

func (s *statements) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}

func (s *statements) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	s.trips.Add(1)
	s.statements.Add(1)
	return ctx
}

func (s *statements) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// A commit is one statement in one round trip, and so is a projection, however many rows it has.
func TestStatements(t *testing.T) {
	t.Parallel()
	var sent statements
	config := newSchema(t)
	db := open(t, newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) { c.ConnConfig.Tracer = &sent }), config)
	sent.trips.Store(0)
	sent.statements.Store(0)
	s := newRows(db)
	want := func(what string, err error, n int64) {
		t.Helper()
		if got, trips := sent.statements.Swap(0), sent.trips.Swap(0); err != nil || got != n || trips != n {
			t.Errorf("%s: got %d statements in %d round trips, %v, want %d", what, got, trips, err, n)
		}
	}
	record, err := s.Commit(t.Context(), "k", none(), none())
	want("create", err, 1)
	many := storetest.Record{Behind: true}
	for n := range 100 {
		many.Body.Entries = append(many.Body.Entries, storetest.Entry{ID: fmt.Sprint(n), N: n})
	}
	record, err = s.Commit(t.Context(), "k", record, many)
	want("commit", err, 1)
	_, err = s.ProjectRows(t.Context(), "k", record)
	want("project", err, 1)
	_, err = s.Missing(t.Context(), "k", record)
	want("missing", err, 1)
	_, err = s.Read(t.Context(), "k")
	want("read", err, 1)
}

func TestManyRows(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	storetest.ManyRows(t, kinds[2].Of(db), func() uint64 { return db.Stats().Transactions })
}

func listed(keys iter.Seq2[string, error]) (all []string, err error) {
	for key, e := range keys {
		if e != nil {
			return all, e
		}
		all = append(all, key)
	}
	return all, nil
}
