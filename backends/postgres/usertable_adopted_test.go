package postgres_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

const olderMovements = "INSERT INTO SCHEMA.movement VALUES ('k', 'old', 1, now(), 1), ('idle', 'old', 1, now(), 1);"

func keyInNote(m movement) string { return m.Note }

// wantStartNeeded checks whether outbox.Open refuses a pipeline without StartFrom.
func (s stockTable) wantStartNeeded(needed bool) {
	s.t.Helper()
	opened, err := outbox.Open(movementsWith(outbox.Config{}), s.store, keyInNote, outbox.Options{})
	if err == nil {
		assert.NoError(s.t, opened.Close(s.t.Context()))
	} else {
		assert.Contains(s.t, err.Error(), "outbox.StartFrom")
	}
	assert.Equal(s.t, err != nil, needed)
}

// bookAfterCounting returns the number of a new movement, in an outbox whose keys start from their rows in table.
func (s stockTable) bookAfterCounting(table, key, id string) int {
	s.t.Helper()
	write := outbox.StartFrom(movementsWith(outbox.Config{}), func(ctx context.Context, key string) (count int, err error) {
		err = admin.QueryRow(ctx, s.db.In("SELECT count(*) FROM "+table+" WHERE sku = $1"), key).Scan(&count)
		return count, err
	})

	opened := assert.Value(outbox.Open(write, s.store, keyInNote, outbox.Options{}))
	defer opened.Close(s.t.Context())

	m := movementOf(id)
	m.Note = key
	return assert.Value(opened.Submit(s.t.Context(), m)).Result.Row.Number
}

func TestAnAdoptedTableNeedsStartFromForGood(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, movementsByTime, nil)
	s.wantStartNeeded(false)

	s.run(olderMovements)
	for _, mode := range queryModes {
		s.anotherProcess(inMode(mode)).wantStartNeeded(true)
	}
	assert.Equal(t, s.anotherProcess(nil).bookAfterCounting("SCHEMA.movement", "k", "a"), 2)

	s.run("ALTER TABLE SCHEMA.movement RENAME TO posting")
	renamed := assert.Value(s.processOn("stock", postgres.Table{Name: "SCHEMA.posting"}, nil))
	renamed.wantStartNeeded(true)
	assert.Equal(t, renamed.bookAfterCounting("SCHEMA.posting", "idle", "a"), 2)

	s.run("TRUNCATE SCHEMA.posting; DELETE FROM SCHEMA.record WHERE kind = 'stock'")
	assert.Value(s.processOn("stock", postgres.Table{Name: "SCHEMA.posting"}, nil)).wantStartNeeded(false)
}

func TestAnAdoptedTableRefusesAKeyWithoutAStateByHand(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements+olderMovements, nil)
	s.bookAfterCounting("SCHEMA.movement", "k", "a")

	onlyRejections := `{"rowsInTable":true,"version":1,"order":{"noState":true}}`
	s.run("INSERT INTO SCHEMA.record (kind, key, fence, behind, body) VALUES ('stock', 'rejected', 1, false, '" + onlyRejections + "')")
	assert.Contains(t, fmt.Sprint(assert.Err(s.submit("rejected", movementOf("a")))), "outbox.StartFrom")

	for name, path := range judgingPaths {
		_, err := s.on(path).submit("idle", movementOf(name))
		assert.Contains(t, fmt.Sprint(err), "outbox.StartFrom", "attempts: 1)")
		assert.Equal(t, failure.IsPermanent(err), false)
	}
	assert.Equal(t, s.book("k", "b").Row.Number, 3)
	assert.Equal(t, s.rows(), "old:1 old:1 a:2 b:3")
}

// Open cannot know whether such a fold reads through StartFrom.
func TestAnAdoptedTableRefusesTheStateOfARebuiltFold(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements+olderMovements, nil)

	write := movementsWith(outbox.Config{})
	original := write.Fold
	write.Fold = fold.New[error](original.ID, original.Read, original.Step, original.Write, schedule.Recurs(0)).For(original.ReadFor)

	opened := assert.Value(outbox.Open(write, s.store, keyInNote, outbox.Options{}))
	defer opened.Close(t.Context())
	assert.Contains(t, fmt.Sprint(assert.Err(opened.State(t.Context(), "k"))), "outbox.StartFrom")

	_, found, err := opened.Lookup(t.Context(), "k", "old")
	assert.NoError(t, err)
	assert.Equal(t, found, true)
}

func TestAnAdoptedTableTakesAPipelineWithoutAState(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements+olderMovements, nil)

	keep := func(none struct{}, m movement) (struct{}, movement, error) { return none, m, nil }
	write := outbox.New(func(m movement) string { return m.ID }, keep, outbox.Config{})

	opened := assert.Value(outbox.Open(write, s.store, func(movement) string { return "k" }, outbox.Options{}))
	defer opened.Close(t.Context())
	assert.NoError(t, assert.Err(opened.Submit(t.Context(), movementOf("a"))))
}

func TestATableWithRowsThatJoinsASharedKindIsAdopted(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements+createPosting+"INSERT INTO SCHEMA.posting VALUES ('other', 'old', 1, now(), 1)", nil)
	s.book("k", "a")

	for _, name := range []string{"SCHEMA.posting", "SCHEMA.movement", "SCHEMA.posting"} {
		tenant := assert.Value(s.processOn("stock", postgres.Table{Name: name, SharedKind: true}, nil))
		tenant.wantStartNeeded(true)
		if name == "SCHEMA.posting" { // From now on, its row does not show that the table is older.
			assert.Equal(t, tenant.bookAfterCounting(name, "other", "a"), 2)
		}
	}
}

func TestALockedTableOpensOnlyIfItHasBeenSeen(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements+olderMovements, nil)
	s.config.LockTimeout = 20 * time.Millisecond
	s.hold("LOCK SCHEMA.movement")

	s.anotherProcess(nil).wantStartNeeded(true)

	_, err := s.processOn("new", postgres.Table{Name: "SCHEMA.movement"}, nil)
	assert.Contains(t, fmt.Sprint(err), "look for rows")
	assert.Equal(t, failure.IsPermanent(err), false)
}
