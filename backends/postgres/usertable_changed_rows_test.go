package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// holdEntry is both an input and a row. It opens a hold, or captures a part of the one that Hold names.
type holdEntry struct {
	ID, Hold         string
	Cents, Remaining int64
	Offline          bool // It is accepted whatever remains, so it does not read its hold.
}

func holdOf(id string, cents int64) holdEntry { return holdEntry{ID: id, Remaining: cents} }

func captureOf(hold, id string, cents int64) holdEntry {
	return holdEntry{ID: id, Hold: hold, Cents: cents}
}

// holdState is not flat, so a batch with a rejection runs its steps again.
type holdState struct{ Tried map[string]bool }

// holdsWith leaves it to a trigger to reduce a hold. Its step changes the state before it rejects.
func holdsWith(config outbox.Config) outbox.Pipeline[holdState, holdEntry, holdEntry] {
	refs := func(e holdEntry) []string {
		if e.Offline {
			return nil
		}
		return []string{e.Hold}
	}

	step := func(s holdState, e holdEntry, earlier func(string) (holdEntry, bool)) (holdState, holdEntry, error) {
		if s.Tried == nil {
			s.Tried = map[string]bool{}
		}
		s.Tried[e.ID] = true

		if e.Offline {
			return s, e, nil
		}
		if hold, _ := earlier(e.Hold); e.Cents > hold.Remaining {
			return s, e, errors.New("more than remains")
		}
		return s, e, nil
	}
	return outbox.NewWithRefs(func(e holdEntry) string { return e.ID }, refs, step, config)
}

const (
	holdColumns = `CREATE TABLE SCHEMA.card (
		account text, id text, hold text, cents bigint, remaining bigint, offline bool, changed_at timestamptz, `

	plainHolds       = holdColumns + `PRIMARY KEY (account, id));`
	holdsByID        = holdColumns + `PRIMARY KEY (id));`
	partitionedHolds = holdColumns + `PRIMARY KEY (account, id)) PARTITION BY HASH (account);
		CREATE TABLE SCHEMA.part PARTITION OF SCHEMA.card FOR VALUES WITH (MODULUS 1, REMAINDER 0);`

	afterEntry  = "TRIGGER react AFTER INSERT ON SCHEMA.card FOR EACH ROW"
	beforeEntry = "TRIGGER react BEFORE INSERT ON SCHEMA.card FOR EACH ROW"

	ofItsHold  = " WHERE account = NEW.account AND id = NEW.hold"
	reduceHold = "UPDATE SCHEMA.card SET remaining = remaining - NEW.cents" + ofItsHold
)

var (
	reducingHolds   = triggerOf(afterEntry, reduceHold)
	auditingEntries = "CREATE TABLE SCHEMA.audit (id text);" + triggerOf(afterEntry, "INSERT INTO SCHEMA.audit VALUES (NEW.id)")
)

// cardTable is one process with the table card.
type cardTable[Row any] struct {
	t      *testing.T
	db     *postgres.DB
	stores pathStores[Row]
	sent   *statements
}

// newCardTable runs ddl in a new schema, for which SCHEMA stands.
func newCardTable[Row any](t *testing.T, ddl string, set func(*pgxpool.Config)) cardTable[Row] {
	t.Helper()
	config := newSchema(t)
	config.LockTimeout = time.Minute

	e := cardTable[Row]{t: t, sent: new(statements)}
	e.db = open(t, newPool(t, server.ConnString("postgres")+" pool_max_conns=4", func(c *pgxpool.Config) {
		c.ConnConfig.Tracer = e.sent
		if set != nil {
			set(c)
		}
	}), config)
	e.run(ddl)

	table := postgres.Table{Name: e.db.In("SCHEMA.card"), Key: "account", ID: "id"}
	e.stores = storesOf[Row](assert.Value(postgres.OpenTable[Row](t.Context(), e.db, "cards", table)))
	return e
}

func (e cardTable[Row]) run(sql string) {
	e.t.Helper()
	run(e.t, admin, e.db.In(sql))
}

// holdsOn returns the Call of a pipeline whose batches take path.
func holdsOn(e cardTable[holdEntry], path commitPath) func(context.Context, string, []holdEntry) ([]outbox.Outcome[holdEntry], error) {
	return holdsWith(path.config).Provide(e.stores.on(path)).Call
}

type holdBox = outbox.Outbox[holdState, holdEntry, holdEntry]

func openHolds(e cardTable[holdEntry], key string) *holdBox {
	box := assert.Value(outbox.Open(holdsWith(outbox.Config{}), e.stores.direct, func(holdEntry) string { return key }, outbox.Options{}))
	e.t.Cleanup(func() { assert.Must(e.t, box.Close(context.Background())) })
	return box
}

// answersOf returns + for each accepted input, and - for each rejected one. Otherwise it returns the errors.
func answersOf(outcomes []outbox.Outcome[holdEntry], errs []error) (answers string) {
	if err := errors.Join(errs...); err != nil {
		return err.Error()
	}

	for _, outcome := range outcomes {
		if outcome.Result.Rejection == nil {
			answers += "+"
		} else {
			answers += "-"
		}
	}
	return answers
}

func submitTogether(t *testing.T, box *holdBox, entries ...holdEntry) (answers string) {
	return answersOf(box.SubmitAll(t.Context(), entries))
}

func TestEarlierRows_ATriggerThatChangesOneSplitsTheBatch(t *testing.T) {
	t.Parallel()
	const deferred = "CONSTRAINT TRIGGER react AFTER INSERT ON SCHEMA.card INITIALLY DEFERRED FOR EACH ROW"
	tables := map[string]string{
		"after":          plainHolds + reducingHolds,
		"before":         plainHolds + triggerOf(beforeEntry, reduceHold),
		"deferred":       plainHolds + triggerOf(deferred, reduceHold),
		"subtransaction": plainHolds + triggerOf(afterEntry, "BEGIN "+reduceHold+"; EXCEPTION WHEN division_by_zero THEN NULL; END"),
		"deletes":        plainHolds + triggerOf(afterEntry, "DELETE FROM SCHEMA.card"+ofItsHold),
		"partitioned":    partitionedHolds + reducingHolds,
		"unique ID":      holdsByID + reducingHolds,
	}

	for name, ddl := range tables {
		t.Run(name, func(t *testing.T) {
			box := openHolds(newCardTable[holdEntry](t, ddl, nil), "k")
			assert.Equal(t, submitTogether(t, box, holdOf("old", 100)), "+")
			assert.Equal(t, submitTogether(t, box, captureOf("old", "a", 60), captureOf("old", "b", 60)), "+-")
			assert.Equal(t, submitTogether(t, box, holdOf("new", 100), captureOf("new", "c", 60), captureOf("new", "d", 60)), "++-")
		})
	}
}

func TestASplitForAChangedRowGivesTheAnswersOfSingleInputs(t *testing.T) {
	t.Parallel()
	offline := holdEntry{ID: "a", Hold: "h", Cents: 60, Offline: true}
	tests := map[string]struct {
		batch []holdEntry
		want  string
	}{
		"only a rejection has read the row": {[]holdEntry{captureOf("h", "a", -50), captureOf("h", "b", 120)}, "++"},
		"the cause has not read the row":    {[]holdEntry{offline, captureOf("h", "b", 60)}, "+-"},
		"a rejection comes first":           {[]holdEntry{captureOf("h", "a", 101), captureOf("h", "b", 60), captureOf("h", "c", 60)}, "-+-"},
		"a duplicate comes first":           {[]holdEntry{holdOf("h", 100), captureOf("h", "a", 60), captureOf("h", "b", 60)}, "++-"},
	}
	table := newCardTable[holdEntry](t, plainHolds+reducingHolds, nil)

	for name, test := range tests {
		together, inOrder := openHolds(table, name), openHolds(table, name+" in order")
		submitTogether(t, together, holdOf("h", 100))
		submitTogether(t, inOrder, holdOf("h", 100))

		assert.Equal(t, name+submitTogether(t, together, test.batch...), name+test.want)
		assert.Equal(t, name+answersOf(inOrder.SubmitInOrder(t.Context(), test.batch)), name+test.want)
	}
}

func TestARowThatATriggerCreatesSplitsTheBatch(t *testing.T) {
	t.Parallel()
	const addBonus = `INSERT INTO SCHEMA.card (account, id, remaining) SELECT NEW.account, 'bonus', 5 WHERE NEW.id = 'h'`
	box := openHolds(newCardTable[holdEntry](t, plainHolds+triggerOf(afterEntry, addBonus), nil), "k")

	assert.Equal(t, submitTogether(t, box, holdOf("h", 100), captureOf("bonus", "a", 5)), "++")
}

// Without a ferry nothing splits the batch. With the cache, the second batch of a key skips its read.
func TestAChangedRowFailsACallOnEveryPath(t *testing.T) {
	t.Parallel()
	for _, mode := range queryModes {
		table := newCardTable[holdEntry](t, plainHolds+reducingHolds, inMode(mode))

		for n, path := range commitPaths {
			ctx, key, call := t.Context(), fmt.Sprint(n), holdsOn(table, path)
			assert.Value(call(ctx, key, []holdEntry{holdOf("old", 100)}))

			for _, batch := range [][]holdEntry{
				{holdOf("new", 100), captureOf("new", "a", 60), captureOf("new", "b", 60)},
				{captureOf("old", "a", 60), captureOf("old", "b", 60)},
			} {
				_, err := call(ctx, key, batch)
				assert.ErrorContains(t, err, "a trigger has changed a row")

				_, divisible := failure.Divide(err)
				assert.Equal(t, divisible && failure.IsNotWritten(err) && !failure.IsPermanent(err), true)
			}

			assert.Equal(t, answersOf(assert.Value(call(ctx, key, []holdEntry{captureOf("old", "a", 60)})), nil), "+")
			assert.Equal(t, answersOf(assert.Value(call(ctx, key, []holdEntry{captureOf("old", "b", 60)})), nil), "-")
		}
	}
}

func TestANewTriggerThatChangesARowIsNoticed(t *testing.T) {
	t.Parallel()
	for _, ddl := range []string{plainHolds, partitionedHolds} {
		for _, path := range commitPaths {
			table := newCardTable[holdEntry](t, ddl, nil)
			call := holdsOn(table, path)
			assert.Value(call(t.Context(), "k", []holdEntry{holdOf("old", 100)}))

			table.run(reducingHolds)
			_, err := call(t.Context(), "k", []holdEntry{holdOf("new", 100), captureOf("new", "a", 60), captureOf("new", "b", 60)})
			assert.ErrorContains(t, err, "a trigger has changed a row")
		}
	}
}

// The keys share rounds and transactions, which each split rolls back.
func TestChangedRowsOfManyKeys(t *testing.T) {
	t.Parallel()
	table := newCardTable[holdEntry](t, plainHolds+reducingHolds, nil)

	var callers sync.WaitGroup
	for key := range 8 {
		box := openHolds(table, fmt.Sprint(key))
		batch := []holdEntry{holdOf("h", int64(10*key))}
		for n := range 8 {
			batch = append(batch, captureOf("h", fmt.Sprint(n), 10))
		}

		want := strings.Repeat("+", 1+key) + strings.Repeat("-", 8-key)
		callers.Go(func() { assert.Equal(t, submitTogether(t, box, batch...), want) })
	}
	callers.Wait()
}

// The rival changes the hold after the batch has noted it, and while the batch waits for the record.
func TestAConflictIsNoChangedRow(t *testing.T) {
	t.Parallel()
	table := newCardTable[holdEntry](t, plainHolds+auditingEntries, nil)
	ctx, call := t.Context(), holdsOn(table, withoutRound)
	assert.Value(call(ctx, "k", []holdEntry{holdOf("h", 100)}))

	rival := assert.Value(admin.Begin(ctx))
	defer rival.Rollback(ctx)
	assert.Value(rival.Exec(ctx, table.db.In(`UPDATE SCHEMA.card SET remaining = 15;
		UPDATE SCHEMA.record SET fence = nextval('SCHEMA.fence') WHERE key = 'k'`)))

	answers := make(chan string, 1)
	go func() {
		outcomes, err := call(ctx, "k", []holdEntry{captureOf("h", "a", 10), captureOf("h", "b", 20)})
		answers <- answersOf(outcomes, []error{err})
	}()

	// The first attempts give up after a moment, and the one after them would note the rival's row. The server has no virtual time, so poll it.
	const isStuck = `SELECT EXISTS (SELECT FROM pg_stat_activity
		WHERE $1 = ANY (pg_blocking_pids(pid)) AND clock_timestamp() - query_start > '300 ms')`
	for stuck := false; !stuck && len(answers) == 0; time.Sleep(10 * time.Millisecond) {
		assert.Must(t, admin.QueryRow(ctx, isStuck, rival.Conn().PgConn().PID()).Scan(&stuck))
	}
	assert.Must(t, rival.Commit(ctx))
	assert.Equal(t, <-answers, "+-")
}

func TestTheCheckForChangedRowsCostsNoRoundTrip(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		trigger    string
		statements int64 // that the check adds to a batch
	}{
		"no trigger":           {"", 0},
		"audit":                {auditingEntries, 2},
		"stamps the new row":   {triggerOf(beforeEntry, "NEW.changed_at = now()"), 2},
		"stamps the read row":  {triggerOf(afterEntry, "UPDATE SCHEMA.card SET changed_at = now()"+ofItsHold), 2},
		"writes the same data": {triggerOf(afterEntry, "UPDATE SCHEMA.card SET remaining = remaining"+ofItsHold), 2},
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			table := newCardTable[holdEntry](t, plainHolds+test.trigger, nil)

			for n, path := range []commitPath{withoutRound, inRound} {
				ctx, key, call := t.Context(), fmt.Sprint(n), holdsOn(table, path)
				assert.Value(call(ctx, key, []holdEntry{holdOf("h", 100)}))

				// cost returns the least that a batch takes, which is once a connection has prepared its statements.
				cost := func(offline bool) (trips, statements int64) {
					var allTrips, allStatements []int64
					for n := range 6 {
						id := fmt.Sprint(offline, n)
						batch := []holdEntry{holdOf(id, 100), captureOf(id, id+"a", 1), captureOf("h", id+"b", 1)}
						batch[1].Offline, batch[2].Offline = offline, offline

						trips, statements := table.sent.trips.Load(), table.sent.statements.Load()
						assert.Value(call(ctx, key, batch))
						allTrips = append(allTrips, table.sent.trips.Load()-trips)
						allStatements = append(allStatements, table.sent.statements.Load()-statements)
					}
					return slices.Min(allTrips), slices.Min(allStatements)
				}

				tripsWithoutReads, statementsWithoutReads := cost(true)
				trips, statements := cost(false)
				assert.Equal(t, trips, 2)
				assert.Equal(t, tripsWithoutReads, 2)
				assert.Equal(t, statements-statementsWithoutReads, test.statements)
			}
		})
	}
}

// After a refusal, pgx forgets the statements in its cache. Preparing one again would wait for the table without a limit.
func TestTheCheckForChangedRowsIsKeptPrepared(t *testing.T) {
	t.Parallel()
	var prepared preparations
	table := newCardTable[holdEntry](t, plainHolds+reducingHolds, func(c *pgxpool.Config) { c.MaxConns, c.ConnConfig.Tracer = 1, &prepared })
	call := holdsOn(table, withoutRound)

	for range 3 {
		_, err := call(t.Context(), "k", []holdEntry{holdOf("h", 100), captureOf("h", "a", 60)})
		assert.ErrorContains(t, err, "a trigger has changed a row")
	}
	assert.Equal(t, prepared.ofDigests.Load(), 2)
}

// preparations counts how often the two statements of the check are prepared outside the cache of pgx.
type preparations struct {
	statements
	ofDigests atomic.Int64
}

func (p *preparations) TracePrepareStart(ctx context.Context, _ *pgx.Conn, data pgx.TracePrepareStartData) context.Context {
	if strings.Contains(data.SQL, "goferry.digests") {
		p.ofDigests.Add(1)
	}
	return ctx
}

func (*preparations) TracePrepareEnd(context.Context, *pgx.Conn, pgx.TracePrepareEndData) {}
