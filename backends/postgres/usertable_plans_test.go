package postgres_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// plannedRow is a row of the table planned. Its time is a number below 100.
type plannedRow struct{ At int }

// tableShape describes the table planned, whose keys and IDs are made from numbers.
type tableShape struct {
	names  string // The type of the key and the ID.
	unique string

	partitionBy string
	partitions  int
}

var tableShapes = []tableShape{
	{names: "text", unique: "key, id"},
	{names: "text", unique: "id, key"},
	{names: "uuid", unique: "key, id DESC"},
	{names: "bigint", unique: "id DESC NULLS LAST, key NULLS FIRST"},
	{names: `varchar(40) COLLATE "POSIX"`, unique: "key, id"},

	{names: "text", unique: "key, id, at", partitionBy: "RANGE (at)", partitions: 2},
	{names: "uuid", unique: "key, id", partitionBy: "HASH (key)", partitions: 2},
	{names: "varchar(40)", unique: "key, id", partitionBy: "HASH (key)", partitions: 2},
	{names: "int", unique: "key, id", partitionBy: "HASH (id)", partitions: 2},
	{names: "code", unique: "id, key", partitionBy: "HASH (key)", partitions: 2},

	{names: "text", unique: "id"},
	{names: "uuid", unique: "id DESC"},
	{names: "code", unique: "id", partitionBy: "HASH (id)", partitions: 2},
}

// temptingIndexes are those with which the planner could find a row, at the cost of reading many others.
var temptingIndexes = []string{
	"(key)", "(id)", "(key, at)", "(id, at)", "(key, at, id)", "(at, key, id)", "(key) INCLUDE (id, at)", "(id) INCLUDE (key, at)",
	"USING brin (key, id)", "USING hash (key)", "USING hash (id)",
}

// create returns the statements that replace the table. Its unique index is sparse, which makes it look expensive.
func (s tableShape) create(otherIndexes []string) []string {
	const unattended = " WITH (autovacuum_enabled = false)"
	table := fmt.Sprintf("CREATE TABLE planned (key %s, id %[1]s, at int NOT NULL)", s.names)
	if s.partitions == 0 {
		table += unattended
	} else {
		table += " PARTITION BY " + s.partitionBy
	}

	all := []string{"DROP TABLE IF EXISTS planned; DELETE FROM record", table}
	for n := range s.partitions {
		bounds := fmt.Sprintf("FROM (%d) TO (%d)", 100*n/s.partitions, 100*(n+1)/s.partitions)
		if s.isHashed() {
			bounds = fmt.Sprintf("WITH (MODULUS %d, REMAINDER %d)", s.partitions, n)
		}
		all = append(all, fmt.Sprintf("CREATE TABLE planned_%d PARTITION OF planned FOR VALUES %s", n, bounds+unattended))
	}

	all = append(all, "CREATE UNIQUE INDEX ON planned ("+s.unique+") WITH (fillfactor = 30)")
	for _, index := range otherIndexes {
		all = append(all, "CREATE INDEX ON planned "+index)
	}
	return all
}

func (s tableShape) isHashed() bool { return strings.HasPrefix(s.partitionBy, "HASH") }

// sharesIDs reports whether two keys can have the same ID.
func (s tableShape) sharesIDs() bool { return strings.Contains(s.unique, "key") }

// catalogPages is how many pages a scan may read once, whatever the size of the table. PostgreSQL 18 looks the collation
// POSIX up in pg_collation when a session first compares with it, and counts those pages for the scan that does so.
func (s tableShape) catalogPages() float64 {
	if strings.Contains(s.names, "POSIX") {
		return 3
	}
	return 0
}

func (s tableShape) name(n int) string {
	if s.names == "uuid" {
		return numberedUUID(n)
	}
	return fmt.Sprint(n)
}

// fill returns a statement that adds a row for each n in a range. key and id are SQL expressions for its numbers.
func (s tableShape) fill(key, id string, from, to int) string {
	name := "(%s)::" + s.names
	if s.names == "uuid" {
		name = "('abcdef00-0000-4000-8000-' || lpad((%s)::text, 12, '0'))::uuid"
	}
	return fmt.Sprintf("INSERT INTO planned SELECT "+name+", "+name+", n %% 100 FROM generate_series(%d, %d) AS n", key, id, from, to)
}

// plannedTable is one connection to the table planned.
type plannedTable struct {
	t      *testing.T
	shape  tableShape
	engine durable.Engine
	plans  map[string][]plan
}

func openPlanned(t *testing.T, connString string, shape tableShape) plannedTable {
	db, plans := explainedDB(t, connString)
	engine, err := postgres.OpenTable[plannedRow](t.Context(), db, "planned", postgres.Table{Name: "goferry.planned", Key: "key", ID: "id"})
	assert.Must(t, err)
	return plannedTable{t, shape, engine, plans}
}

// use runs every statement with the key 0, which has many IDs, and most with the ID 0, which many keys may have. Its other
// keys and IDs have the numbers after last.
func (p plannedTable) use(last int) {
	ctx, hot := p.t.Context(), p.shape.name(0)
	fresh := func() string {
		last++
		return p.shape.name(last)
	}
	step := func(n int, _ string) (int, plannedRow, error) { return n + 1, plannedRow{}, nil }
	fromZero := func(context.Context, string) (int, error) { return 0, nil }

	for _, path := range append([]commitPath{inTwoWrites}, commitPaths...) {
		write := outbox.StartFrom(outbox.New(identity[string], step, path.config), fromZero).Provide(storesOf[plannedRow](p.engine).on(path))
		cold := fresh()
		for _, key := range []string{hot, cold} {
			repeated := hot
			if !p.shape.sharesIDs() {
				repeated = key
			}

			for _, ids := range [][]string{{fresh()}, {fresh()}, {fresh(), repeated}, {repeated}} {
				assert.Must(p.t, assert.Value(write.Call(ctx, key, ids))[0].Err)
			}
		}
		assert.Must(p.t, p.engine.Delete(ctx, cold, assert.Value(p.engine.Read(ctx, cold)).Fence))
	}

	added := fresh()
	refs := func(string) []string { return []string{added} }
	readRefs := func(n int, _ string, earlier func(string) (plannedRow, bool)) (int, plannedRow, error) {
		earlier(added)
		return n + 1, plannedRow{}, nil
	}
	withRefs := outbox.StartFrom(outbox.NewWithRefs(identity[string], refs, readRefs, outbox.Config{}), fromZero)
	assert.Value(withRefs.Provide(storesOf[plannedRow](p.engine).on(withoutRound)).Call(ctx, hot, []string{added, fresh()}))

	for _, unread := range []bool{false, true} {
		p.updateBesideAnotherKey(postgres.TableWrite[plannedRow]{Key: hot, Unread: unread, IDs: []string{fresh(), fresh()}})
	}

	body := []byte("{}")
	fence := assert.Value(p.engine.Read(ctx, hot)).Fence
	assert.Must(p.t, postgres.SettleInTableBatch[plannedRow](ctx, p.engine, hot, fence, durable.StoredRow{ID: fresh(), Body: body}))
	assert.Must(p.t, p.engine.Put(ctx, hot, []durable.StoredRow{{ID: fresh(), Body: body}, {ID: hot, Body: body}}))
}

// updateBesideAnotherKey makes write in the same statement as one that finds no record.
func (p plannedTable) updateBesideAnotherKey(write postgres.TableWrite[plannedRow]) {
	write.Record = assert.Value(p.engine.Read(p.t.Context(), write.Key))
	_, errs := postgres.CommitToTableTogether(p.t.Context(), p.engine, write, postgres.TableWrite[plannedRow]{Record: write.Record})
	assert.Must(p.t, errs[0])
}

// nodes returns the types of all nodes of the plan.
func (p plan) nodes() []string {
	types := []string{p.Node}
	for _, child := range p.Plans {
		types = append(types, child.nodes()...)
	}
	return types
}

// scansOf returns the scans that have run on the tables whose names have a prefix.
func (p plan) scansOf(prefix string) (scans []plan) {
	if strings.HasPrefix(p.Table, prefix) && strings.HasSuffix(p.Node, "Scan") && p.Loops > 0 {
		scans = append(scans, p)
	}
	for _, child := range p.Plans {
		scans = append(scans, child.scansOf(prefix)...)
	}
	return scans
}

// check calls use, and checks the cost of each statement.
func (p plannedTable) check(phase string, last int) {
	clear(p.plans)
	p.use(last)

	for name, text := range postgres.TableTexts[plannedRow](p.engine) {
		if len(p.plans[text]) == 0 {
			p.t.Errorf("%s: %s has not run", phase, name)
		}
		for _, executed := range p.plans[text] {
			if !p.isCheap(executed) {
				p.t.Errorf("%s: %s reads too much%s", phase, name, executed.scans())
				break
			}
		}
	}
}

// isCheap judges a statement for up to two IDs. It counts pages too, because a plan does not report the entries
// that an index scan has passed over.
func (p plannedTable) isCheap(executed plan) bool {
	var probes float64
	for _, scan := range executed.scansOf("planned") {
		maxPages := 6*scan.Loops + p.shape.catalogPages()
		if scan.Rows+scan.Removed > 1 || scan.Hit+scan.Read > maxPages {
			return false
		}
		probes += scan.Loops
	}
	return probes <= 2 || !p.shape.isHashed() && int(probes) <= 2*p.shape.partitions
}

// No commit reads other rows than its own, or other hash partitions, whatever indexes and statistics exist.
func TestTablePlans(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("fills tables")
	}
	database, setup := explainedDatabase(t)
	setup(`CREATE DOMAIN code AS varchar(40) COLLATE "POSIX" CHECK (VALUE <> '')`)
	setup(`CREATE FUNCTION idle() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'`)
	connString := server.ConnString(database) + " synchronous_commit=local"

	for n, shape := range tableShapes {
		for turn, analyzedRows := range []int{0, 1, 300} {
			if n > 1 && turn != n%3 { // To save time, the later shapes take turns.
				continue
			}

			t.Run(fmt.Sprint(shape, " with statistics of ", analyzedRows, " rows"), func(t *testing.T) {
				setup(shape.create(temptingIndexes)...)
				if analyzedRows > 0 {
					setup(shape.fill("n", "n", 1, analyzedRows), "VACUUM ANALYZE planned")
				}
				if n%2 == 0 { // This adds the checks for lost and changed rows.
					setup("CREATE TRIGGER idle AFTER INSERT ON planned EXECUTE FUNCTION idle()")
				}
				early, late := openPlanned(t, connString, shape), openPlanned(t, connString, shape)
				early.use(10_000)

				setup(shape.fill("0", "n", 301, 3300))
				if shape.sharesIDs() {
					setup(shape.fill("n", "0", 1, 3000))
				}
				early.check("planned before the growth", 20_000)
				late.check("planned after the growth", 30_000)

				setup("VACUUM ANALYZE planned")
				late.check("with current statistics", 40_000)
			})
		}
	}
}

// Each of these nodes costs the server time for every statement, and more for every row.
func TestTableCommitsHaveNoNodeThatCopiesRows(t *testing.T) {
	t.Parallel()
	database, setup := explainedDatabase(t)
	setup(tableShapes[0].create(nil)...)
	table := openPlanned(t, server.ConnString(database), tableShapes[0])
	table.use(0)

	texts := postgres.TableTexts[plannedRow](table.engine)
	for _, name := range []string{"readInRound", "manyKeys", "manyKeysUnread", "oneKey", "oneKeyUnread", "oneRow", "oneRowUnread"} {
		nodes := table.plans[texts[name]][0].nodes()

		for _, copying := range []string{"Sort", "Hash", "Function Scan", "Materialize"} {
			if slices.Contains(nodes, copying) {
				t.Errorf("%s has a %s: %v", name, copying, nodes)
			}
		}
	}
}

// With sorts disabled, the trigger's query would walk through the primary key of all prices.
func TestTableTriggersAndForeignKeysKeepTheirPlans(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("fills tables")
	}
	database, setup := explainedDatabase(t)
	setup(`CREATE TABLE price (id int PRIMARY KEY, article int, tags int[]);
		INSERT INTO price SELECT n, n, ARRAY[n] FROM generate_series(0, 5000) AS n;
		CREATE INDEX ON price (article);
		CREATE INDEX ON price USING gin (tags);
		ANALYZE price;

		CREATE FUNCTION look_up() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			PERFORM FROM goferry.price WHERE article = coalesce(NEW.at, 0) ORDER BY id DESC LIMIT 1;
			PERFORM FROM goferry.price WHERE article = coalesce(NEW.at, 0) OR id = 1;
			PERFORM FROM goferry.price WHERE tags @> ARRAY[coalesce(NEW.at, 0)];
			RETURN NEW;
		END $$`)

	shape := tableShapes[0]
	setup(shape.create(nil)...)
	setup(`ALTER TABLE planned ADD FOREIGN KEY (at) REFERENCES price;
		CREATE TRIGGER early BEFORE INSERT ON planned FOR EACH ROW EXECUTE FUNCTION look_up();
		CREATE TRIGGER late AFTER INSERT OR DELETE ON planned FOR EACH ROW EXECUTE FUNCTION look_up()`)

	table := openPlanned(t, server.ConnString(database)+" auto_explain.log_nested_statements=on", shape)
	table.use(0)

	var queries int
	for text, plans := range table.plans {
		if len(plans[0].scansOf("price")) == 0 {
			continue
		}
		queries++

		for _, executed := range plans {
			if _, rows := executed.cost(); rows > 2 {
				t.Errorf("%s reads too much%s", text, executed.scans())
				break
			}
		}
	}
	assert.Equal(t, queries, 4)
}

// The statement that creates one key resets the planner's settings, and that which updates another must still use an index.
func TestTableRoundPinsThePlansOfBothWrites(t *testing.T) {
	t.Parallel()
	database, setup := explainedDatabase(t)
	setup(tableShapes[0].create(nil)...)
	table := openPlanned(t, server.ConnString(database), tableShapes[0])
	setup("ANALYZE record")

	assert.Must(t, postgres.CreateAndUpdateInRound[plannedRow](t.Context(), table.engine))
	update := table.plans[postgres.TableTexts[plannedRow](table.engine)["oneKey"]][0]
	assert.Contains(t, update.scans(), "record_pkey")
}
