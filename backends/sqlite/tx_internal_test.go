package sqlite

import (
	"context"
	"errors"
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/failure"
)

func openWithTables(t *testing.T, foreignKeys bool) *DB {
	t.Helper()
	db, err := Open(t.Context(), filepath.Join(t.TempDir(), "store.db"), Config{ForeignKeys: foreignKeys, Durability: Relaxed})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	if _, err := db.pool().Exec(`CREATE TABLE parent (id INTEGER PRIMARY KEY, n INTEGER) STRICT;
		CREATE TABLE child (now REFERENCES parent, later REFERENCES parent DEFERRABLE INITIALLY DEFERRED);
		CREATE TRIGGER unlucky BEFORE INSERT ON parent WHEN NEW.n = 13 BEGIN SELECT RAISE(ROLLBACK, 'unlucky'); END`); err != nil {
		t.Fatal(err)
	}
	return db
}

// careless is a view that ignores its errors.
type careless func(context.Context, *Tx)

// write commits the key "own" together with the view.
func (view careless) write(t *tx) error {
	return errors.Join(put("own", "1")(t), t.runView(context.Background(), storetest.TxView("v", func(ctx context.Context, tx any) error {
		view(ctx, tx.(*Tx))
		return nil
	}), 0))
}

func executing(query string, args ...any) careless {
	return func(ctx context.Context, tx *Tx) { tx.Exec(ctx, query, args...) }
}

func reading(query string, limit int) careless {
	return func(ctx context.Context, tx *Tx) {
		rows, err := tx.Query(ctx, query)
		for n := 0; err == nil && n < limit && rows.Next(); n++ {
		}
	}
}

func cancelAfterClose(ctx context.Context, tx *Tx) {
	for range 100 {
		ctx, cancel := context.WithCancel(ctx)
		if rows, err := tx.Query(ctx, "VALUES (1), (2)"); err == nil {
			rows.Close()
		}
		cancel()
	}
}

// A failing view writes nothing, spares the other writes of its transaction, and blames its entry
// only if the data caused the failure (law ExactlyOnceInTx).
func TestViewErrors(t *testing.T) {
	t.Parallel()
	const fine, poison, outage = "fine", "poison", "outage"
	tests := map[string]struct {
		view careless
		want string
	}{
		"trigger":             {executing("INSERT INTO parent VALUES (1, 13)"), poison},
		"strict type":         {executing("INSERT INTO parent VALUES (1, 'x')"), poison},
		"overflow":            {executing("SELECT abs(?)", int64(math.MinInt64)), poison},
		"large uint64":        {executing("SELECT ?", uint64(math.MaxUint64)), poison},
		"bad JSON":            {executing("SELECT json(?)", "{"), poison},
		"too many variables":  {executing("VALUES (?)" + strings.Repeat(", (?)", 1<<15)), poison},
		"foreign key":         {executing("INSERT INTO child (now) VALUES (1)"), poison},
		"deferred":            {executing("INSERT INTO child (later) VALUES (1)"), poison},
		"deferred, satisfied": {executing("INSERT INTO child (later) VALUES (1); INSERT INTO parent VALUES (1, 1)"), fine},
		"later row":           {reading("SELECT json(column1) FROM (VALUES ('1'), ('2'), ('{'))", 3), poison},
		"rows left open":      {reading("INSERT INTO parent VALUES (1, 1), (2, 2) RETURNING id", 1), fine},
		"cancel after close":  {cancelAfterClose, fine},
		"syntax":              {executing("INSERT"), outage},
		"missing column":      {executing("SELECT [malformed JSON] FROM parent"), outage},
		"unsupported type":    {executing("SELECT ?", struct{}{}), outage},
		"commit":              {executing("INSERT INTO parent VALUES (1, 1); COMMIT"), outage},
		"rollback":            {executing("ROLLBACK"), outage},
		"rollback and write":  {executing("ROLLBACK; INSERT INTO parent VALUES (1, 1)"), outage},
		"rollback and begin":  {executing("ROLLBACK; BEGIN; INSERT INTO parent VALUES (1, 1)"), outage},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := openWithTables(t, true)
			errs := db.commit(t.Context(), []write{put("before", "1"), tt.view.write, put("after", "1")})
			if err := errors.Join(errs[0], errs[2]); err != nil {
				t.Errorf("the other writes: %v", err)
			}
			if err := errs[1]; errors.Is(err, backends.ErrRefused) != (tt.want != fine) || failure.IsPermanent(err) != (tt.want == poison) {
				t.Errorf("got %v, want %s", err, tt.want)
			}
			var others, own int
			err := db.readers.QueryRow("SELECT sum(key != 'own'), sum(key = 'own') + (SELECT count(*) FROM parent) FROM record").Scan(&others, &own)
			if others != 2 || (own > 0) != (tt.want == fine) || err != nil {
				t.Errorf("got %d other records and %d rows of the view's write, %v", others, own, err)
			}
		})
	}
}

// Law ExactlyOnceInTx: neither a savepoint nor a Tx that a view has left can undo or add to later writes.
func TestViewLeavesNothingOpen(t *testing.T) {
	t.Parallel()
	db := openWithTables(t, false)
	var kept *Tx
	alone := func(query string) write {
		return func(t *tx) error {
			return t.runView(context.Background(), storetest.TxView("v", func(ctx context.Context, tx any) error {
				kept = tx.(*Tx)
				_, err := kept.Exec(ctx, query)
				return err
			}), 0)
		}
	}
	errs := db.commit(t.Context(), []write{alone("SavePoint mine"), put("between", "1"), alone("ROLLBACK TO mine"), alone("SELECT 1")})
	if errors.Join(errs[0], errs[1], errs[3]) != nil || !errors.Is(errs[2], backends.ErrRefused) {
		t.Errorf("got %v, want only the third write rejected", errs)
	}
	_, late := kept.Exec(t.Context(), "DELETE FROM record")
	var records int
	if err := db.readers.QueryRow("SELECT count(*) FROM record").Scan(&records); records != 1 || err != nil || late == nil {
		t.Errorf("got %d records, %v, and %v for a late statement", records, err, late)
	}
}

func TestForeignKeysAreOffByDefault(t *testing.T) {
	t.Parallel()
	if errs := openWithTables(t, false).commit(t.Context(), []write{executing("INSERT INTO child VALUES (1, 1)").write}); errs[0] != nil {
		t.Error(errs[0])
	}
}

// A violation outside a view shows only at COMMIT. It is no failure of the disk.
func TestConstraintAtCommit(t *testing.T) {
	t.Parallel()
	e := engine{openWithTables(t, true), "test"}
	err := e.submitWrite(t.Context(), "", 0, func(tx *tx) error {
		_, err := tx.Exec("INSERT INTO child (later) VALUES (1)")
		return err
	})
	if next := e.submitWrite(t.Context(), "k", 0, put("k", "1")); !errors.Is(err, backends.ErrRefused) || next != nil {
		t.Errorf("got %v and then %v, want a rejection and then success", err, next)
	}
}
