package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/internal/testenv/proxy"
	"github.com/goferry/goferry/projected"
)

// note is both a command and its event. If To is set, that key gets a note too.
type note struct{ To string }

// notes returns a service that counts the notes of each key.
func notes(views ...goferry.View[note]) goferry.Definition[int, note, note] {
	decide := func(_ int, n note) ([]note, error) { return []note{n}, nil }
	d := goferry.Define("notes", decide, func(count int, _ note) int { return count + 1 })
	d.Views = views
	d.Messages = func(_ string, n note) []goferry.Message[note, note] {
		if n.To == "" {
			return nil
		}
		return []goferry.Message[note, note]{{To: n.To}}
	}
	return d
}

// The counts are those of bench/README.md, and include the deliveries and their checkpoints. Virtual time stands
// still, so no sweeper polls.
func TestRoundTripsOfALoneCaller(t *testing.T) {
	t.Parallel()
	table := goferry.TxView("table", func(_ context.Context, b *postgres.Batch, _ []goferry.Entry[note]) error {
		b.Queue("SELECT 1")
		return nil
	})
	mail := goferry.Subscription("mail", func(context.Context, goferry.Entry[note]) error { return nil })

	tests := map[string]struct {
		definition       goferry.Definition[int, note, note]
		command          note
		uncached, cached int
	}{
		"no view":                  {notes(), note{}, 2, 1},
		"a TxView":                 {notes(table), note{}, 3, 2},
		"a Subscription":           {notes(mail), note{}, 3, 2},
		"a transfer":               {notes(), note{To: "b"}, 5, 3},
		"a transfer with a TxView": {notes(table), note{To: "b"}, 7, 5},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			assert.Equal(t, fmt.Sprint(countTrips(t, tt.definition, tt.command, 3)), fmt.Sprint([]int{tt.uncached, tt.cached, tt.cached}))
		})
	}
}

// countTrips submits command to one key so many times, and returns the round trips that each has caused.
func countTrips(t *testing.T, d goferry.Definition[int, note, note], command note, times int) (trips []int64) {
	config := newSchema(t)
	config.ViewTimeout, config.LockTimeout = storetest.Patience, storetest.Patience

	synctest.Test(t, func(t *testing.T) {
		var sent statements
		pool := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) { c.ConnConfig.Tracer = &sent })
		s := assert.Value(goferry.Open(t.Context(), open(t, pool, config), d))
		arrange.AwaitFirstSweep()

		for id := range times {
			sent.trips.Store(0)
			assert.Value(s.Submit(t.Context(), "a", fmt.Sprint(id), command))
			synctest.Wait()
			trips = append(trips, sent.trips.Load())
		}
		assert.Must(t, s.Close(t.Context()))
	})
	return trips
}

// The entries, the statements of the views and the COMMIT each take one.
func TestRoundTripsOfAGroup(t *testing.T) {
	t.Parallel()
	const keys = 8
	sent := &beforeTrips{do: func(string) {}}
	s := traced(t, server.ConnString("postgres"), sent)
	assert.Must(t, s.Register(t.Context(), "kit"))

	s.db.ShareCommits(keys)
	sent.trips.Store(0)
	assert.Must(t, errors.Join(concurrently(keys, func(key int) error {
		_, err := inBatch.Commit(s, t.Context(), fmt.Sprint(key), emptyLog, appended(emptyLog))
		return err
	})...))

	assert.Equal(t, sent.trips.Load(), 3)
	s.wantRows(t, keys)
}

// trigger makes inserts into the table of the view run body, once for each ROW or STATEMENT.
func (s *shownLogs) trigger(t *testing.T, each, body string) {
	t.Helper()
	run(t, admin, s.db.In(`CREATE FUNCTION SCHEMA.react() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN `+body+`; RETURN NULL; END $$;
		CREATE TRIGGER react AFTER INSERT ON SCHEMA.shown FOR EACH `+each+` EXECUTE FUNCTION SCHEMA.react()`))
}

// firstEntry commits the first entry of the key "k" with a Batch view, and returns the log as a read finds it.
func (s *shownLogs) firstEntry(t *testing.T) backends.Log[int, string, string] {
	t.Helper()
	assert.Must(t, s.Register(t.Context(), "kit"))
	assert.Value(inBatch.Commit(s, t.Context(), "k", emptyLog, appended(emptyLog)))
	return assert.Value(s.Read(t.Context(), "k"))
}

// Law ViewsEndBeforeTheCommit: a statement-level trigger fires even for an insert of no rows, so only a rollback
// hides a conflict from it.
func TestAConflictLeavesNoTraceOfATrigger(t *testing.T) {
	t.Parallel()
	s := onFourConnections(t, storetest.Patience)
	stale := s.firstEntry(t)
	assert.Value(inBatch.Commit(s, t.Context(), "k", stale, appended(stale)))

	run(t, admin, s.db.In("CREATE TABLE SCHEMA.fired ()"))
	s.trigger(t, "STATEMENT", "INSERT INTO SCHEMA.fired DEFAULT VALUES")
	fired := func() []string { return texts(t, s.db.In("SELECT count(*)::text FROM SCHEMA.fired")) }

	if _, err := inBatch.Commit(s, t.Context(), "k", stale, appended(stale)); !errors.Is(err, backends.ErrConflict) {
		t.Errorf("got %v, want a conflict", err)
	}
	assert.Equal(t, fmt.Sprint(fired()), "[0]")

	current := assert.Value(s.Read(t.Context(), "k"))
	assert.Value(inBatch.Commit(s, t.Context(), "k", current, appended(current)))
	assert.Equal(t, fmt.Sprint(fired()), "[1]")
}

// Law ViewsEndBeforeTheCommit: each of three inserts stays below the server's limit of 1.25 s, and together they
// exceed the view's 2 s.
func TestTheInsertsOfAViewShareOneTimeLimit(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits for the time limit of a view")
	}
	s := onFourConnections(t, 0)
	read := s.firstEntry(t)
	s.trigger(t, "ROW", "PERFORM pg_sleep(0.8)")

	threeInserts := projected.InTx("kit", func(s *shownLogs, ctx context.Context, b *postgres.Batch, key string, rows entries) error {
		return s.queue(ctx, b, key, slices.Repeat(rows, 3))
	})
	log := assert.Value(threeInserts.Commit(s, t.Context(), "k", read, appended(read)))

	assert.Equal(t, printed(log.Len, log.Marks[0].Shown < log.Len), "2 true")
	assert.Equal(t, fmt.Sprint(texts(t, s.db.In("SELECT id FROM SCHEMA.shown WHERE id = '1'"))), "[]")
}

// Law ViewsEndBeforeTheCommit: the round trip with the statements of a view has no COMMIT, so the store knows
// that it may repeat them.
func TestAConnectionThatIsLostInAViewLeavesNoDoubt(t *testing.T) {
	t.Parallel()
	p := assert.Value(proxy.New("unix", server.Socket()))
	defer p.Close()

	var lose atomic.Bool
	s := traced(t, connStringOf(p.Addr().String())+" default_query_exec_mode=exec", &beforeTrips{do: func(string) {
		if lose.Swap(false) {
			p.Arm(proxy.LoseReply)
		}
	}})
	read := s.firstEntry(t)

	lose.Store(true)
	before := s.db.Stats().Transactions
	log, err := inBatch.Commit(s, t.Context(), "k", read, appended(read))
	assert.Must(t, err)

	assert.Equal(t, printed(log.Len, log.Marks[0].Shown, s.db.Stats().Transactions-before), "2 2 2")
	s.wantRows(t, 2)
}
