package postgres_test

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/internal/suites/servicetest"
)

// newPartitionedDB returns a DB in which each table in columns has four partitions, by the hash of the given columns.
// Each partition has its own unique indexes.
func newPartitionedDB(t *testing.T, columns map[string]string) *postgres.DB {
	t.Helper()

	const (
		replace = `ALTER TABLE SCHEMA.%[1]s RENAME TO old_%[1]s;
			CREATE TABLE SCHEMA.%[1]s (LIKE SCHEMA.old_%[1]s INCLUDING ALL %[3]s) PARTITION BY HASH (%[2]s)`
		attach = `CREATE TABLE SCHEMA.%[1]s_%[2]d (LIKE SCHEMA.old_%[1]s INCLUDING ALL);
			ALTER TABLE SCHEMA.%[1]s ATTACH PARTITION SCHEMA.%[1]s_%[2]d FOR VALUES WITH (MODULUS 4, REMAINDER %[2]d)`
	)

	config := newSchema(t)
	for table, by := range columns {
		options := ""
		if table == "entry" {
			options = "EXCLUDING INDEXES" // The index of IDs cannot span partitions by offset.
		}

		run(t, admin, withSchema(config, fmt.Sprintf(replace, table, by, options)))
		for i := range 4 {
			run(t, admin, withSchema(config, fmt.Sprintf(attach, table, i)))
		}
	}

	return open(t, newPool(t, server.ConnString("postgres"), nil), config)
}

// Rows of different partitions have the same ctid. Each step must leave the same entries as in a plain table.
func TestCleanupsSpareOtherPartitions(t *testing.T) {
	t.Parallel()

	want := cleanUpLogs(t, newDB(t, nil))
	for _, column := range []string{"log", "pos"} {
		for i, got := range cleanUpLogs(t, newPartitionedDB(t, map[string]string{"entry": column})) {
			if got != want[i] {
				t.Errorf("partitions by %s, step %d:\ngot  %s\nwant %s", column, i, got, want[i])
				break
			}
		}
	}
}

// cleanUpLogs runs every statement that deletes or changes entries, and describes all entries after each step.
func cleanUpLogs(t *testing.T, db *postgres.DB) (steps []string) {
	t.Helper()
	ctx, e := t.Context(), db.Engine("test")

	short := storeLog(t, e, "short", bundled.ShortLog)
	long := storeLog(t, e, "long", bundled.ShortLog+1)
	for _, key := range append([]string{"expired", "restored"}, numbered(16)...) {
		storeLog(t, e, key, bundled.ShortLog)
	}

	record := func(err error) {
		t.Helper()
		assert.Must(t, err)

		const describe = `SELECT concat(log, ':', count(*), ':', left(md5(string_agg(concat(pos, body), ' ' ORDER BY pos)), 4))
			FROM SCHEMA.entry GROUP BY log ORDER BY log`
		steps = append(steps, fmt.Sprint(texts(t, db.In(describe))))
	}

	// Every other entry keeps its ID.
	expired := assert.Value(e.Identities(ctx, "expired", 0, 12))
	for i := 0; i < len(expired); i += 2 {
		expired[i].Body = []byte("stamp")
	}
	record(assert.Err(e.ExpireLog(ctx, "expired", expired)))

	// In the order of the key, the stamps are next to the entries that the trim changes.
	run(t, admin, db.In(`CREATE TEMP TABLE copied ON COMMIT DROP AS TABLE SCHEMA.entry; TRUNCATE SCHEMA.entry;
		INSERT INTO SCHEMA.entry SELECT * FROM copied ORDER BY log, pos`))
	_, _, err := e.TrimLog(ctx, "expired", 20)
	record(err)

	restored := assert.Value(e.ReadLog(ctx, "restored", nil))
	restored.First = 12
	record(assert.Err(e.RestoreLog(ctx, "restored", restored.Fence, restored)))

	record(e.DeleteLog(ctx, "short", short))
	record(e.DeleteLog(ctx, "long", long))

	return steps
}

func TestRemoveRowsSparesOtherPartitions(t *testing.T) {
	t.Parallel()

	// The rows differ only in the column that chooses their partition.
	for column, values := range map[string]string{"kind": "n, 0, 0", "key": "0, n, 0", "id": "0, 0, n"} {
		t.Run(column, func(t *testing.T) {
			db := newPartitionedDB(t, map[string]string{"view_row": column})
			run(t, admin, db.In("INSERT INTO SCHEMA.view_row SELECT "+values+", n, '' FROM generate_series(0, 7) AS n"))

			e := db.Engine("0")
			fence := assert.Value(e.Commit(t.Context(), "0", 0, durable.StoredRecord{Body: []byte("{}")})).Fence
			assert.Must(t, e.RemoveRows(t.Context(), "0", fence, []string{"0"}))

			assert.Equal(t, fmt.Sprint(texts(t, db.In("SELECT seq::text FROM SCHEMA.view_row ORDER BY seq"))), "[1 2 3 4 5 6 7]")
		})
	}
}

func TestADuplicateIDIsRecognizedByItsColumns(t *testing.T) {
	t.Parallel()

	const id = "(log, id)=" // The server's error quotes it.
	tests := map[string]struct {
		change, key string
		committed   bool
	}{
		"partitioned": {partitionEntries + "CREATE UNIQUE INDEX entry_id ON SCHEMA.entry (log, id)", "k", true},
		"rebuilt":     {"DROP INDEX SCHEMA.entry_id; CREATE UNIQUE INDEX ON SCHEMA.entry (id, log) INCLUDE (pos)", "k", true},

		"another index": {"CREATE UNIQUE INDEX ON SCHEMA.entry (id)", "other", false},
		"another table": {`CREATE TABLE SCHEMA.mine (log int, id int, UNIQUE (log, id));
			CREATE FUNCTION SCHEMA.note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO SCHEMA.mine VALUES (1, 1); RETURN NULL; END';
			CREATE TRIGGER note AFTER INSERT ON SCHEMA.entry FOR EACH ROW EXECUTE FUNCTION SCHEMA.note()`, "other", false},
	}

	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			db := newDB(t, nil)
			run(t, admin, db.In(tt.change))

			commit := func(key string) error {
				e, body := db.Engine("test"), []byte("0")
				log := assert.Value(e.ReadLog(t.Context(), key, nil))
				_, _, err := e.CommitLog(t.Context(), key, log.Fence, body, []durable.StoredEntry{{Pos: log.Len, ID: id, Body: body}})
				return err
			}
			assert.Must(t, commit("k"))

			err := commit(tt.key)
			assert.ErrorIs(t, err, backends.ErrRefused)
			assert.Equal(t, errors.Is(err, backends.ErrCommitted), tt.committed)
		})
	}
}

func TestSuitesOnPartitions(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("repeats the suites")
	}

	partitioned := func(t *testing.T) *postgres.DB {
		return newPartitionedDB(t, map[string]string{"entry": "log", "mark": "log", "left_out": "log", "record": "key", "view_row": "key"})
	}

	t.Run("records", func(t *testing.T) { enginetest.Records(t, partitioned(t).Kind, enginetest.Options{}) })
	t.Run("logs", func(t *testing.T) { enginetest.Logs(t, partitioned(t).Kind, enginetest.Options{}) })
	t.Run("concurrent cleanups", func(t *testing.T) {
		db := partitioned(t)
		wantLogs(t, db, storetest.ExpiresTogether(t, db.Engine("test")))
	})
	t.Run("retention", func(t *testing.T) { servicetest.RetentionRemoves(t, partitioned(t), "counter") })
	t.Run("services", func(t *testing.T) {
		servicetest.Run(t, servicetest.Store{Open: func(t *testing.T) goferry.DB { return partitioned(t) }})
	})
}

// lostEntries runs the query of lost_entries.sql, and returns those of its rows that meet condition.
func lostEntries(t *testing.T, db *postgres.DB, condition string) []string {
	t.Helper()

	query := regexp.MustCompile(`(?m)^SELECT .* AS lost_entries[^;]*`).Find(assert.Value(os.ReadFile("lost_entries.sql")))
	inSchema := db.In(strings.ReplaceAll(string(query), "goferry.", "SCHEMA."))

	return texts(t, "SELECT found::text FROM ("+inSchema+") AS found WHERE "+condition)
}

// Up to release 0.9, the cleanup of a key could do each of these kinds of damage to the keys of other partitions.
func TestTheManualFindsLostEntries(t *testing.T) {
	t.Parallel()

	db := newPartitionedDB(t, map[string]string{"entry": "log"})
	service := openCounter(t, db)
	for _, key := range []string{"deleted", "emptied", "forgotten", "healthy", "missing", "stamped"} {
		for _, id := range numbered(3) {
			assert.Value(service.Submit(t.Context(), key, id, 1))
		}
		assert.Value(service.Trim(t.Context(), key, 1))
	}
	assert.Must(t, service.Delete(t.Context(), "deleted"))
	assert.Equal(t, fmt.Sprint(lostEntries(t, db, "true")), "[]")

	for key, damage := range map[string]string{
		"emptied":   "UPDATE SCHEMA.entry SET body = '' WHERE pos = 1",
		"forgotten": "DELETE FROM SCHEMA.entry WHERE pos = 0",
		"missing":   "DELETE FROM SCHEMA.entry WHERE true",
		"stamped":   "UPDATE SCHEMA.entry SET body = int8send(1800000000000000) WHERE pos = 2",
	} {
		run(t, admin, db.In(damage+" AND log = (SELECT id FROM SCHEMA.log WHERE key = '"+key+"')"))
	}
	assert.Equal(t, fmt.Sprint(lostEntries(t, db, "true")), "[(counter,missing,2,1) (counter,emptied,1,0) (counter,stamped,1,0) (counter,forgotten,0,1)]")

	// This store is healthy. It has timers, and retention has trimmed it.
	assert.Equal(t, fmt.Sprint(lostEntries(t, fromRelease(t, "c356395"), "lost_entries <> 0")), "[]")
}
