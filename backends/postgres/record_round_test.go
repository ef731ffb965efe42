package postgres_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/testenv/proxy"
)

// joinRound returns a place for key, in a waiting round if conflicted is set.
func joinRound(t *testing.T, db *postgres.DB, key string, conflicted bool, ids ...string) (place postgres.Place) {
	t.Helper()
	storetest.Until(t, "a turn on "+key, func() (granted bool) {
		place, granted = db.Engine("test").JoinRound(t.Context(), key, ids, conflicted, storetest.Patience).(postgres.Place)
		return granted
	})
	return place
}

// writeInRound commits one row, whose ID becomes the record's body.
func writeInRound(ctx context.Context, place postgres.Place, key, id string) error {
	record, _ := place.Read()
	return assert.Err(place.CommitWithRows(ctx, key, record.Fence, []byte(id), outboxtest.StoredRows(id)))
}

// writeAll gives each of keys the row with its index in ids.
func writeAll(t *testing.T, places []postgres.Place, keys []string, ids ...string) []error {
	errs := make([]error, len(places))
	var writers sync.WaitGroup
	for i, place := range places {
		writers.Go(func() { errs[i] = writeInRound(t.Context(), place, keys[i], ids[i]) })
	}
	writers.Wait()
	return errs
}

// wantRowsOf checks what writeInRound has left of key.
func wantRowsOf(t *testing.T, db *postgres.DB, key string, ids ...string) {
	t.Helper()
	engine := db.Kind("test")
	outboxtest.WantStored(t, engine, key, assert.Value(engine.Read(t.Context(), key)).Fence, ids[len(ids)-1], ids...)
}

func TestRoundsOnlyQueue_TheFenceDecidesEachWriteOfARound(t *testing.T) {
	t.Parallel()
	ctx, db := t.Context(), newDB(t, nil)
	overtake := func(key, id string) {
		fence := assert.Value(db.Kind("test").Read(ctx, key)).Fence
		assert.Value(db.Engine("test").CommitWithRows(ctx, key, fence, []byte(id), outboxtest.StoredRows(id)))
	}
	overtake("old", "a")
	overtake("old, overtaken", "a")

	keys := []string{"old, overtaken", "new", "old", "new, overtaken"}
	places := db.RoundOf(keys...)
	overtake(keys[0], "b")
	overtake(keys[3], "b")

	before := db.Stats().Transactions
	errs := writeAll(t, places, keys, "lost", "c", "d", "lost")
	for i, want := range []error{backends.ErrConflict, nil, nil, backends.ErrConflict} {
		assert.ErrorIs(t, errs[i], want)
	}
	assert.Equal(t, db.Stats().Transactions-before, 1)

	wantRowsOf(t, db, keys[0], "a", "b")
	wantRowsOf(t, db, keys[1], "c")
	wantRowsOf(t, db, keys[2], "a", "d")
	wantRowsOf(t, db, keys[3], "b")
}

func TestRoundsOnlyQueue_ALostReplyIsUnknownForEveryKeyOfARound(t *testing.T) {
	t.Parallel()
	link := assert.Value(proxy.New("unix", server.Socket()))
	pool := newPool(t, connStringOf(link.Addr().String()), func(c *pgxpool.Config) {
		c.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec // The next request is then the write itself.
	})
	t.Cleanup(func() { link.Close() })
	db := open(t, pool, newSchema(t))

	keys := []string{"x", "y"}
	places := db.RoundOf(keys...)
	link.Arm(proxy.LoseReply)

	for i, err := range writeAll(t, places, keys, "a", "a") {
		assert.ErrorIs(t, err, backends.ErrUnknown)
		wantRowsOf(t, db, keys[i], "a")
	}
}

func TestABadRowFailsNoOtherKeyOfItsRound(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	run(t, admin, db.In(addRowCheck))

	keys := []string{"x", "y", "z"}
	errs := writeAll(t, db.RoundOf(keys...), keys, "bad", "good", "nul\x00")
	assert.ErrorIs(t, errs[0], backends.ErrInvalid)
	assert.NoError(t, errs[1])
	assert.ErrorIs(t, errs[2], backends.ErrInvalid)

	outboxtest.WantStored(t, db.Kind("test"), "x", 0, "")
	wantRowsOf(t, db, "y", "good")
}

func TestALargeWriteLeavesItsRound(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)

	for size, transactions := range map[int]uint64{2 << 20: 1, 2<<20 + 1: 2} {
		small, large := fmt.Sprint("small", size), fmt.Sprint("large", size)
		before := db.Stats().Transactions
		places := db.RoundOf(small, large)

		done := make(chan error)
		go func() { done <- writeInRound(t.Context(), places[0], small, "a") }()
		assert.NoError(t, assert.Err(places[1].CommitWithRows(t.Context(), large, 0, make([]byte, size), nil)))
		assert.NoError(t, <-done)
		assert.Equal(t, db.Stats().Transactions-before, transactions)
	}
}

func TestARoundGivesAKeyOneTurn(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	holder := db.RoundOf("taken")[0]
	defer holder.Leave()

	places := db.RoundOf("taken", "twice", "twice")
	for i, place := range places {
		assert.Equal(t, place != nil, i == 1)
		if place != nil {
			place.Leave()
		}
	}
}

func TestARoundEndsWithoutAHangingStep(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)

	for _, conflicted := range []bool{false, true} {
		key := fmt.Sprint(conflicted)
		hanging := joinRound(t, db, key, conflicted)
		assert.Must(t, writeInRound(t.Context(), joinRound(t, db, key, conflicted), key, "a"))
		assert.ErrorIs(t, writeInRound(t.Context(), hanging, key, "late"), backends.ErrConflict)
		wantRowsOf(t, db, key, "a")
	}
}

func TestTheServerEndsTheRoundOfAFrozenProcess(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	frozen := open(t, newPool(t, server.ConnString("postgres"), nil), config).RoundOf("k")[0]
	defer frozen.Leave()

	db := open(t, newPool(t, server.ConnString("postgres"), nil), config)
	assert.Must(t, writeInRound(t.Context(), joinRound(t, db, "k", true), "k", "a"))

	if writeInRound(t.Context(), frozen, "k", "late") == nil {
		t.Error("the late write was acknowledged")
	}
	wantRowsOf(t, db, "k", "a")
}

func TestRoundsLeaveTheApplicationAConnection(t *testing.T) {
	t.Parallel()
	db := newDB(t, func(c *pgxpool.Config) { c.MaxConns = 4 })

	rounds := 0
	for n := range 4 {
		if place := db.RoundOf(fmt.Sprint(n))[0]; place != nil {
			defer place.Leave()
			rounds++
		}
	}
	assert.Equal(t, rounds, 3)
	assert.Equal(t, db.Pool().Stat().AcquiredConns(), 3)
}

func TestARoundThatAllCallersLeaveKeepsItsConnection(t *testing.T) {
	t.Parallel()
	db := newDB(t, func(c *pgxpool.Config) { c.MaxConns = 4 })

	for n := range 20 {
		joinRound(t, db, fmt.Sprint(n), n%2 == 0).Leave()
	}
	if opened := db.Pool().Stat().NewConnsCount(); opened > 4 {
		t.Errorf("got %d connections, want at most those of the pool", opened)
	}
}
