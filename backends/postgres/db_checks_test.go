package postgres_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
)

// withSchema replaces SCHEMA in statements by the schema of config.
func withSchema(config postgres.Config, statements string) string {
	return strings.ReplaceAll(statements, "SCHEMA", fmt.Sprintf("%q", config.Schema))
}

// wantMissingIndexes checks that err names exactly these indexes.
func wantMissingIndexes(t *testing.T, err error, indexes string) {
	t.Helper()

	if !errors.Is(err, postgres.ErrUnsafe) || !strings.Contains(err.Error(), "no valid unique index on "+indexes+", so") {
		t.Errorf("got %v, want ErrUnsafe for %s", err, indexes)
	}
}

// The list comes from the catalog, so the test fails if a migration adds a unique index that Open does not check.
func TestUniqueIndexes_EachIsRequired(t *testing.T) {
	t.Parallel()

	config := newSchema(t)
	indexes := texts(t, `SELECT concat_ws('|', tablename, indexname, substring(indexdef FROM '\(.*\)'), indexdef)
		FROM pg_indexes WHERE schemaname = $1 AND indexdef LIKE 'CREATE UNIQUE %'`, config.Schema)
	assert.Equal(t, len(indexes), 10)

	for _, index := range indexes {
		fields := strings.Split(index, "|")
		table, name, columns, create := fields[0], fields[1], fields[2], fields[3]

		run(t, admin, withSchema(config, fmt.Sprintf("ALTER TABLE SCHEMA.%s DROP CONSTRAINT IF EXISTS %s; DROP INDEX IF EXISTS SCHEMA.%[2]s", table, name)))

		_, err := postgres.Open(t.Context(), admin, config)
		wantMissingIndexes(t, err, table+" "+columns)

		run(t, admin, create)
	}

	open(t, admin, config)
}

// partitionEntries replaces the table entry by two partitions without indexes.
const partitionEntries = `ALTER TABLE SCHEMA.entry RENAME TO old;
	CREATE TABLE SCHEMA.entry (LIKE SCHEMA.old) PARTITION BY HASH (log);
	DROP TABLE SCHEMA.old;
	CREATE TABLE SCHEMA.even PARTITION OF SCHEMA.entry FOR VALUES WITH (MODULUS 2, REMAINDER 0);
	CREATE TABLE SCHEMA.odd PARTITION OF SCHEMA.entry FOR VALUES WITH (MODULUS 2, REMAINDER 1);
	ALTER TABLE SCHEMA.entry ADD PRIMARY KEY (log, pos);`

func TestUniqueIndexes_OnlyAnEquivalentIndexCounts(t *testing.T) {
	t.Parallel()

	const drop = "DROP INDEX SCHEMA.entry_id;"

	tests := []struct {
		name, change string
		accepted     bool
	}{
		{"renamed", "ALTER INDEX SCHEMA.entry_id RENAME TO mine", true},
		{"reordered, with included columns", drop + "CREATE UNIQUE INDEX ON SCHEMA.entry (id, log) INCLUDE (pos)", true},
		{"beside further indexes", "CREATE INDEX ON SCHEMA.entry (id); CREATE UNIQUE INDEX ON SCHEMA.entry (log, md5(id))", true},
		{"partitioned", partitionEntries + "CREATE UNIQUE INDEX ON SCHEMA.entry (log, id)", true},
		{"on each partition", partitionEntries + "CREATE UNIQUE INDEX ON SCHEMA.even (log, id); CREATE UNIQUE INDEX ON SCHEMA.odd (log, id)", true},
		{"with the partition key", `ALTER TABLE SCHEMA.log RENAME TO old;
			CREATE TABLE SCHEMA.log (LIKE SCHEMA.old, PRIMARY KEY (id, kind), UNIQUE (kind, key)) PARTITION BY LIST (kind);
			CREATE TABLE SCHEMA.others PARTITION OF SCHEMA.log DEFAULT`, true},
		{"with an inheriting table", "CREATE TABLE SCHEMA.archive () INHERITS (SCHEMA.entry)", true},

		{"not unique", drop + "CREATE INDEX entry_id ON SCHEMA.entry (log, id)", false},
		{"partial", drop + "CREATE UNIQUE INDEX entry_id ON SCHEMA.entry (log, id) WHERE pos > 0", false},
		{"with a further column", drop + "CREATE UNIQUE INDEX entry_id ON SCHEMA.entry (log, id, pos)", false},
		{"with a further expression", drop + "CREATE UNIQUE INDEX entry_id ON SCHEMA.entry (log, id, md5(body))", false},
		{"on another table", drop + "CREATE TABLE SCHEMA.mine (log bigint, id text, UNIQUE (log, id))", false},
		{"on one partition", partitionEntries + "CREATE UNIQUE INDEX ON SCHEMA.even (log, id)", false},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()

			config := newSchema(t)
			run(t, admin, withSchema(config, tt.change))

			if tt.accepted {
				open(t, admin, config)
				return
			}

			_, err := postgres.Open(t.Context(), admin, config)
			wantMissingIndexes(t, err, "entry (log, id)")
		})
	}
}

// A concurrent build that fails leaves its index behind, marked as invalid. The test has a database of its own,
// because such a build waits for the transactions of other tests.
func TestUniqueIndexes_Invalid(t *testing.T) {
	t.Parallel()

	ctx, config := t.Context(), postgres.Config{}
	database := newDatabase(t, "UTF8")
	pool := database.pool

	run(t, pool, "INSERT INTO goferry.entry VALUES (1, 0, 'a', ''), (1, 1, 'b', '')")

	_, err := pool.Exec(ctx, "CREATE UNIQUE INDEX CONCURRENTLY mine ON goferry.entry (log)")
	assert.Equal(t, err != nil, true)
	open(t, pool, config)

	run(t, pool, "DROP INDEX goferry.mine, goferry.entry_id; UPDATE goferry.entry SET id = 'a'")

	_, err = pool.Exec(ctx, "CREATE UNIQUE INDEX CONCURRENTLY entry_id ON goferry.entry (log, id)")
	assert.Equal(t, err != nil, true)

	_, err = postgres.Open(ctx, pool, config)
	wantMissingIndexes(t, err, "entry (log, id)")

	open(t, newPool(t, database.address+" default_transaction_read_only=on", nil), config)

	run(t, pool, "DELETE FROM goferry.entry WHERE pos = 1")
	run(t, pool, "REINDEX INDEX CONCURRENTLY goferry.entry_id")
	open(t, pool, config)
}
