package postgres_test

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/postgres/internal/columns"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// checkedColumns begins a table for a movement, without any index.
const checkedColumns = `CREATE TABLE app.t (sku text, id text, number int NOT NULL, at timestamptz NOT NULL, warehouse int, note text`

const (
	checkedBare   = checkedColumns + `);`
	checkedPlain  = checkedColumns + `, PRIMARY KEY (sku, id));`
	checkedNested = checkedColumns + `) PARTITION BY LIST (sku);
		CREATE TABLE app.middle PARTITION OF app.t DEFAULT PARTITION BY RANGE (at);
		CREATE TABLE app.leaf PARTITION OF app.middle DEFAULT;`
	checkedNestedWithKey = checkedNested + `ALTER TABLE app.t ADD PRIMARY KEY (sku, id, at);`

	checkedFill      = `CREATE FUNCTION app.fill() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.more = 1; RETURN NEW; END';`
	checkedCollation = `CREATE COLLATION app.folded (provider = icu, locale = '@colStrength=secondary', deterministic = false);`
)

// checkedApp is a role with the least privileges. In its SQL, the words app and types are schemas, and app is also the role.
type checkedApp struct {
	db *postgres.DB
	in func(sql string) string
}

func newCheckedApp(t *testing.T) checkedApp {
	config := newSchema(t)
	in := strings.NewReplacer("app", `"`+config.Schema+` App"`, "types", `"`+config.Schema+` Types"`, "store", `"`+config.Schema+`"`).Replace
	run(t, admin, in(`CREATE ROLE app LOGIN; GRANT USAGE ON SCHEMA store TO app; GRANT USAGE ON ALL SEQUENCES IN SCHEMA store TO app;
		GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA store TO app`))

	pool := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) { c.ConnConfig.User = config.Schema + " App" })
	return checkedApp{db: open(t, pool, config), in: in}
}

// create replaces the table app.t.
func (a checkedApp) create(t *testing.T, ddl string) {
	t.Helper()
	var hasICU bool
	assert.Must(t, admin.QueryRow(t.Context(), "SELECT EXISTS (SELECT FROM pg_collation WHERE collname = 'und-x-icu')").Scan(&hasICU))
	if strings.Contains(ddl, checkedCollation) && !hasICU {
		t.Skip("needs a server with ICU")
	}

	run(t, admin, a.in(`DROP SCHEMA IF EXISTS app, types CASCADE; CREATE SCHEMA app; CREATE SCHEMA types; ALTER ROLE app NOBYPASSRLS;
		GRANT USAGE ON SCHEMA app TO app; ALTER DEFAULT PRIVILEGES IN SCHEMA app GRANT SELECT, INSERT ON TABLES TO app;`+ddl))
}

func (a checkedApp) table() postgres.Table {
	return postgres.Table{Name: a.in("app.t"), Key: "sku", ID: "id"}
}

func (a checkedApp) wantWorking(t *testing.T) {
	t.Helper()
	engine, err := postgres.OpenTable[movement](t.Context(), a.db, "stock", a.table())
	assert.Must(t, err)

	s := stockTable{t: t, db: a.db, engine: engine, store: outbox.OnEngine[movement](engine)}
	for id, path := range valuePaths {
		assert.Equal(t, s.on(path).book(t.Name(), id).Duplicate, false)
		assert.Equal(t, s.on(path).book(t.Name(), id).Duplicate, true)
	}
	assert.Equal(t, s.value(a.in("SELECT count(*) FROM app.t")), "3")
}

func TestTableChecksHaveRemedies(t *testing.T) {
	t.Parallel()
	const noIndex = "needs a valid unique index"
	const bypass = "ALTER ROLE app BYPASSRLS" // Only the DB uses this role.

	// Without a remedy, the test runs the statement with which the error ends.
	tests := []struct{ name, ddl, want, remedy string }{
		{"no table", "", "does not exist", checkedPlain},
		{"view", "CREATE VIEW app.t AS SELECT 1", "not a permanent table", "DROP VIEW app.t;" + checkedPlain},
		{"unlogged", checkedPlain + "ALTER TABLE app.t SET UNLOGGED", "unlogged", ""},
		{"unlogged partition", checkedNestedWithKey + "ALTER TABLE app.leaf SET UNLOGGED", "unlogged", ""},
		{"rule", checkedPlain + "CREATE RULE r AS ON UPDATE TO app.t DO INSTEAD NOTHING", "has a rule", "DROP RULE r ON app.t"},
		{"row security", checkedPlain + "ALTER TABLE app.t ENABLE ROW LEVEL SECURITY", "row security", bypass},
		{"forced row security", checkedPlain + "ALTER TABLE app.t OWNER TO app, ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY", "row security", bypass},

		{"no key", checkedPlain + `ALTER TABLE app.t RENAME sku TO "SKU"`, "two of its columns", `ALTER TABLE app.t RENAME "SKU" TO sku`},
		{"padded key", checkedPlain + "ALTER TABLE app.t ALTER sku TYPE char(9)", "two names for one", "ALTER TABLE app.t ALTER sku TYPE text"},
		{"numeric ID", checkedPlain + "ALTER TABLE app.t ALTER id TYPE numeric USING 1", "two names for one", "ALTER TABLE app.t ALTER id TYPE text"},
		{"collation", checkedPlain + checkedCollation + "ALTER TABLE app.t ALTER id TYPE text COLLATE app.folded",
			`collation of the column "id"`, `ALTER TABLE app.t ALTER id TYPE text COLLATE "C"`},
		{"no column", checkedPlain + "ALTER TABLE app.t DROP note", "Note has no column", "ALTER TABLE app.t ADD note text"},
		{"wrong type", checkedPlain + "ALTER TABLE app.t ALTER number TYPE date USING NULL", "cannot convert", "ALTER TABLE app.t ALTER number TYPE int USING 1"},
		{"required", checkedPlain + "ALTER TABLE app.t ADD more int NOT NULL", `"more" is NOT NULL`, "ALTER TABLE app.t ALTER more SET DEFAULT 1"},
		{"required by a domain", checkedPlain + "CREATE DOMAIN app.d int NOT NULL; ALTER TABLE app.t ADD more app.d",
			`"more" is NOT NULL`, "ALTER DOMAIN app.d SET DEFAULT 1"},
		{"generated", checkedPlain + "ALTER TABLE app.t ALTER number ADD GENERATED ALWAYS AS IDENTITY", "generated", "ALTER TABLE app.t ALTER number DROP IDENTITY"},

		{"no index", checkedBare, noIndex, ""},
		{"not unique", checkedBare + "CREATE INDEX ON app.t (sku, id)", noIndex, ""},
		{"deferrable ID", checkedBare + "ALTER TABLE app.t ADD UNIQUE (id) DEFERRABLE", noIndex, ""},
		{"ID with other operators", checkedBare + "CREATE UNIQUE INDEX ON app.t (id text_pattern_ops)", noIndex, ""},
		{"ID and time", checkedBare + "CREATE UNIQUE INDEX ON app.t (id, at)", noIndex, ""},
		{"partial", checkedBare + "CREATE UNIQUE INDEX ON app.t (sku, id) WHERE number > 1", noIndex, ""},
		{"expression", checkedBare + "CREATE UNIQUE INDEX ON app.t (sku, id, lower(note))", noIndex, ""},
		{"other collation", checkedBare + `CREATE UNIQUE INDEX ON app.t (sku COLLATE "POSIX", id)`, noIndex, ""},
		{"other operators", checkedBare + "CREATE UNIQUE INDEX ON app.t (sku, id text_pattern_ops)", noIndex, ""},
		{"nullable third", checkedBare + "CREATE UNIQUE INDEX ON app.t (sku, id, note)", noIndex, ""},
		{"time in between", checkedBare + "CREATE UNIQUE INDEX ON app.t (sku, at, id)", noIndex, ""},
		{"invalid on partitions", checkedNested + "CREATE UNIQUE INDEX ON ONLY app.t (sku, id, at)", noIndex, ""},
		{"nullable partition column", checkedNested + "CREATE UNIQUE INDEX ON app.t (sku, id, at); ALTER TABLE app.t ALTER at DROP NOT NULL",
			`partitioned by the column "at"`, "ALTER TABLE app.t ALTER at SET NOT NULL"},
		{"deferrable", checkedBare + "ALTER TABLE app.t ADD UNIQUE (sku, id, at) DEFERRABLE", noIndex, ""},
		{"deferrable twin", checkedPlain + "ALTER TABLE app.t ADD UNIQUE (id, sku) DEFERRABLE", "deferrable constraint", ""},
		{"folding twin", checkedPlain + checkedCollation + "CREATE UNIQUE INDEX ON app.t (sku, id COLLATE app.folded)", "two rows for one", ""},

		{"no SELECT", checkedPlain + "REVOKE SELECT ON app.t FROM app", "permission denied", ""},
		{"no INSERT", checkedPlain + "REVOKE INSERT ON app.t FROM app; GRANT INSERT (sku, id) ON app.t TO app", `denied for the column "number"`, ""},
		{"schema", checkedPlain + "REVOKE USAGE ON SCHEMA app FROM app", "denied for its schema", ""},
		{"sequence", checkedPlain + "ALTER TABLE app.t ADD more bigserial", "denied for the default", ""},
		{"schema of an enum", checkedPlain + "CREATE TYPE types.e AS ENUM (''); ALTER TABLE app.t ALTER note TYPE types.e USING NULL", "denied for the type", ""},
	}

	a := newCheckedApp(t)
	statement := regexp.MustCompile(`(GRANT|ALTER|CREATE|DROP) .*`)
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			a.create(t, test.ddl)
			_, err := postgres.OpenTable[movement](t.Context(), a.db, "stock", a.table())
			if err == nil {
				t.Fatal("the table was opened")
			}
			assert.ErrorContains(t, err, test.want)

			run(t, admin, cmp.Or(a.in(test.remedy), statement.FindString(err.Error())))
			a.wantWorking(t)
		})
	}
}

func TestTableAdviceSparesTheApplication(t *testing.T) {
	t.Parallel()
	a := newCheckedApp(t)
	adviceFor := func(ddl string) string {
		a.create(t, ddl)
		return fmt.Sprint(assert.Err(postgres.OpenTable[movement](t.Context(), a.db, "stock", a.table())))
	}

	for _, unique := range []string{"(warehouse, sku, id)", "(warehouse, id) DEFERRABLE"} {
		advice := adviceFor(checkedBare + "ALTER TABLE app.t ADD UNIQUE " + unique)
		assert.Contains(t, advice, `"warehouse"`, "tenant/owner")
		assert.NotContains(t, advice, "CREATE")
	}
	assert.Contains(t, adviceFor(checkedBare), "tenant/owner", "CREATE")

	advice := adviceFor(checkedPlain + "ALTER TABLE app.t ENABLE ROW LEVEL SECURITY")
	assert.Contains(t, advice, "a new role")
	assert.NotContains(t, advice, "ALTER")

	advice = adviceFor(checkedPlain + "ALTER TABLE app.t ADD withheld text; REVOKE ALL ON app.t FROM app")
	run(t, admin, regexp.MustCompile("GRANT .*").FindString(advice))
	a.wantWorking(t)
	assert.ErrorContains(t, assert.Err(a.db.Pool().Exec(t.Context(), a.in("SELECT withheld FROM app.t"))), "42501")
}

func TestTableChecksPassHealthyTables(t *testing.T) {
	t.Parallel()
	tests := map[string]string{
		"ID first":             checkedBare + "CREATE UNIQUE INDEX ON app.t (id DESC, sku NULLS FIRST) INCLUDE (note)",
		"only the ID":          checkedBare + "CREATE UNIQUE INDEX ON app.t (id) INCLUDE (sku)",
		"surrogate key":        checkedBare + "ALTER TABLE app.t ADD more int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, ADD UNIQUE (sku, id)",
		"other columns":        checkedPlain + "ALTER TABLE app.t ADD a date NOT NULL DEFAULT now(), ADD b int NOT NULL GENERATED ALWAYS AS (number) STORED",
		"serial with a field":  checkedPlain + "ALTER TABLE app.t DROP number, ADD number serial",
		"collations":           checkedPlain + `ALTER TABLE app.t ALTER sku TYPE varchar COLLATE "C", ALTER id TYPE text COLLATE "POSIX"`,
		"domains":              checkedPlain + "CREATE DOMAIN types.d varchar(99) NOT NULL; ALTER TABLE app.t ALTER sku TYPE types.d, ALTER id TYPE types.d",
		"unused enum":          checkedPlain + "CREATE TYPE types.e AS ENUM ('a'); ALTER TABLE app.t ADD more types.e DEFAULT 'a'",
		"other deferrable":     checkedPlain + "ALTER TABLE app.t ADD UNIQUE (sku, number) DEFERRABLE",
		"rule for DELETE":      checkedPlain + "CREATE RULE r AS ON DELETE TO app.t DO INSTEAD NOTHING",
		"owner's row security": checkedPlain + "ALTER TABLE app.t OWNER TO app, ENABLE ROW LEVEL SECURITY",
		"grant on the parent":  checkedNestedWithKey + "REVOKE ALL ON app.middle, app.leaf FROM app",

		"grants on columns": checkedPlain + `ALTER TABLE app.t ADD more int; REVOKE ALL ON app.t FROM app;
			GRANT SELECT (sku, id, number, at, warehouse, note), INSERT (sku, id, number, at, warehouse, note) ON app.t TO app`,
		"trigger": checkedPlain + checkedFill + `ALTER TABLE app.t ADD more int NOT NULL;
			CREATE TRIGGER fill BEFORE INSERT ON app.t FOR EACH ROW EXECUTE FUNCTION app.fill()`,
		"trigger of a partition": checkedNestedWithKey + checkedFill + `ALTER TABLE app.t ADD more int NOT NULL;
			CREATE TRIGGER fill BEFORE INSERT ON app.leaf FOR EACH ROW EXECUTE FUNCTION app.fill()`,
	}

	a := newCheckedApp(t)
	for name, ddl := range tests {
		t.Run(name, func(t *testing.T) {
			a.create(t, ddl)
			a.wantWorking(t)
		})
	}
}

func TestTableIsDescribedWhileLocked(t *testing.T) {
	t.Parallel()
	a := newCheckedApp(t)
	a.create(t, checkedNestedWithKey+"ALTER TABLE app.t ADD more serial")

	migration := assert.Value(newPool(t, server.ConnString("postgres"), nil).Begin(t.Context()))
	defer func() { assert.NoError(t, migration.Rollback(t.Context())) }()
	assert.Value(migration.Exec(t.Context(), a.in("DROP TABLE app.t"))) // It also locks partitions, indexes and sequences.

	assert.NoError(t, assert.Err(columns.Match(describedTable(t, a.table().Name), "sku", "id", reflect.TypeFor[movement]())))
}

// describedTable switches JIT off, as the store does. Compiling the query would take seconds.
func describedTable(t *testing.T, name string) (description string) {
	t.Helper()
	var batch pgx.Batch
	batch.Queue("SELECT set_config('jit', 'off', true), set_config('lock_timeout', '10s', true)")
	batch.Queue(columns.Describe, name).QueryRow(func(row pgx.Row) error { return row.Scan(&description) })
	assert.Must(t, admin.SendBatch(t.Context(), &batch).Close())
	return description
}

// Each bad input has the table described, so the cost must not depend on how many tables there are.
func TestTableIsDescribedByIndexLookups(t *testing.T) {
	t.Parallel()
	const pinned = " plan_cache_mode=force_generic_plan enable_seqscan=off enable_bitmapscan=off enable_sort=off jit=off"
	pool := newPool(t, server.ConnString("postgres")+" pool_max_conns=1"+pinned, nil)
	run(t, pool, "PREPARE described AS "+columns.Describe)

	var plan string
	assert.Must(t, pool.QueryRow(t.Context(), "EXPLAIN (FORMAT YAML) EXECUTE described('t')").Scan(&plan))

	ofOneObject := `Index Cond: .*\((oid|nspname|objid|inhparent|ev_class|\w+relid) = `
	assert.Contains(t, plan, "Relation Name:")
	for node := range strings.SplitSeq(plan, "Node Type:") {
		if strings.Contains(node, "Relation Name:") {
			assert.Matches(t, node, ofOneObject)
		}
	}
}
