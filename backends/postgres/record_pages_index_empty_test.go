package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
)

// startReport holds a snapshot until the test ends, so that no concurrent build can finish.
func (t *indexTest) startReport() {
	report := assert.Value(t.pool.BeginTx(t.Context(), pgx.TxOptions{IsoLevel: pgx.RepeatableRead}))
	t.Cleanup(func() { report.Rollback(context.Background()) })
	assert.Value(report.Exec(t.Context(), "SELECT 1"))
}

func (t *indexTest) waitsForReport() bool {
	const waiting = "SELECT phase FROM pg_stat_progress_create_index WHERE datname = $1 AND phase = 'waiting for old snapshots'"
	return len(texts(t.T, waiting, t.database)) > 0
}

// buildOrCancel lets so many processes build the index, and cancels them if a build waits for the report.
func (t *indexTest) buildOrCancel(address string, processes int) error {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	var builds []func(context.Context) error
	for range processes {
		builds = append(builds, t.process(address).Engine("test").IndexRows)
	}

	done := make(chan error, 1)
	go func() { done <- errors.Join(concurrently(processes, func(i int) error { return builds[i](ctx) })...) }()

	storetest.Until(t, "a result or a wait", func() bool { return len(done) > 0 || t.waitsForReport() })
	cancel()
	storetest.Until(t, "the end of the build", func() bool { return !t.waitsForReport() })
	return <-done
}

func (t *indexTest) buildsBesideReport(address string) {
	t.startReport()

	assert.Must(t, t.buildOrCancel(address, 4))
	t.wantBuilt()
	assert.Equal(t, t.errors.Load(), 0)
}

func (t *indexTest) buildsBesideReportThroughPooler() {
	pooler := assert.Value(server.Pooler())
	t.Cleanup(func() { pooler.Close() })

	t.buildsBesideReport(pooler.ConnString(t.database) + " default_query_exec_mode=exec")
}

// partition replaces view_row with a table that has one partition for each name, and for the kind of its position.
func (t *indexTest) partition(names ...string) {
	run(t.T, t.pool, `ALTER TABLE goferry.view_row RENAME TO old;
		CREATE TABLE goferry.view_row (LIKE goferry.old INCLUDING ALL) PARTITION BY LIST (kind)`)

	for i, name := range names {
		table := pgx.Identifier{"goferry", name}.Sanitize()
		run(t.T, t.pool, fmt.Sprintf("CREATE TABLE %s PARTITION OF goferry.view_row FOR VALUES IN ('%d')", table, i))
	}
}

func (t *indexTest) indexesPartitionsBesideReport() {
	address := server.ConnString(t.database)
	t.partition("view_row_0", "view_row_1", "view_row_2")
	assert.Must(t, t.process(address).Engine("2").Put(t.Context(), "k", outboxtest.StoredRows("a")))
	t.startReport()

	assert.ErrorIs(t, t.buildOrCancel(address, 1), context.Canceled)

	indexes := strings.Join(t.indexes("indrelid::regclass || ' ' || indisvalid"), ", ")
	assert.Contains(t, indexes, "view_row_0 true", "view_row_1 true", "view_row_2 false")
}

func (t *indexTest) quotesNames() {
	t.partition(`view_row '"\ $$ $1 %s`)
	t.startReport()

	assert.Must(t, t.buildOrCancel(server.ConnString(t.database)+" default_query_exec_mode=simple_protocol", 1))
	assert.EqualSlices(t, t.indexes("indisvalid"), []string{"true"})
}

func (t *indexTest) replacesLeftoverBesideReport() {
	address := server.ConnString(t.database) + " default_transaction_isolation=serializable"
	assert.Must(t, t.process(address).Engine("test").Put(t.Context(), "k", outboxtest.StoredRows("a")))
	t.startReport()

	assert.ErrorIs(t, t.buildOrCancel(address, 1), context.Canceled)
	assert.EqualSlices(t, t.indexes("indisvalid"), []string{"false"})

	run(t.T, t.pool, "DELETE FROM goferry.view_row")
	assert.Must(t, t.buildOrCancel(address, 1))
	t.wantBuilt()
}

// growSQL returns statements that add so many pages of 8 KiB to view_row, and leave it empty.
func (t *indexTest) growSQL(pages int) string {
	run(t.T, t.pool, "ALTER TABLE goferry.view_row SET (fillfactor = 10, autovacuum_enabled = false)")

	return fmt.Sprintf(`INSERT INTO goferry.view_row (kind, key, id, seq, body)
		SELECT 'test', 'k', n::text, n, repeat('x', 1000)::bytea FROM generate_series(1, %d) AS n;
		DELETE FROM goferry.view_row`, pages)
}

func (t *indexTest) buildsConcurrentlyIfLarge() {
	address := server.ConnString(t.database)
	t.startReport()

	run(t.T, t.pool, t.growSQL(128))
	assert.Must(t, t.buildOrCancel(address, 1))
	run(t.T, t.pool, "DROP INDEX goferry.view_row_order")

	run(t.T, t.pool, t.growSQL(1))
	assert.ErrorIs(t, t.buildOrCancel(address, 1), context.Canceled)
}

func (t *indexTest) buildsConcurrentlyIfGrownMeanwhile() {
	const awaitBuild = `DO $$ BEGIN
		WHILE NOT EXISTS (SELECT FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))) LOOP
			PERFORM pg_sleep(0.005);
		END LOOP;
	END $$;`
	grow := t.growSQL(129)
	t.startReport()

	writer := assert.Value(t.pool.Begin(t.Context()))
	assert.Value(writer.Exec(t.Context(), "LOCK goferry.view_row IN ROW EXCLUSIVE MODE"))

	written := make(chan error, 1)
	go func() {
		_, err := writer.Exec(t.Context(), awaitBuild+grow)
		written <- errors.Join(err, writer.Commit(t.Context()))
	}()

	assert.MustErrorIs(t, t.buildOrCancel(server.ConnString(t.database), 1), context.Canceled)
	assert.Must(t, <-written)
}

func (t *indexTest) buildsWithoutPLpgSQL() {
	role, grant := newAppRole(t.T, "goferry")
	run(t.T, t.pool, grant)
	run(t.T, t.pool, "GRANT CREATE ON SCHEMA goferry TO "+role+"; ALTER TABLE goferry.view_row OWNER TO "+role)

	run(t.T, t.pool, "REVOKE USAGE ON LANGUAGE plpgsql FROM PUBLIC")
	defer run(t.T, t.pool, "GRANT USAGE ON LANGUAGE plpgsql TO PUBLIC")

	assert.Must(t, t.process(server.ConnString(t.database)+" user="+role).Engine("test").IndexRows(t.Context()))
	t.wantBuilt()
}
