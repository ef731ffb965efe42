package postgres_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

// Law LaggingSequences: logical replication copies the rows, and leaves each sequence at its start.
func TestSequenceBehind(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"fence", "view_row_seq", "log_id_seq", "log_view_id_seq"} {
		t.Run(name, func(t *testing.T) {
			ctx, config := t.Context(), newSchema(t)
			db := open(t, admin, config)
			write := func(key string) error {
				_, err := newLogs(db).Commit(ctx, key, emptyLog, appended(emptyLog))
				return errors.Join(err, db.Kind("test").Register(ctx, key), db.Kind("test").Put(ctx, key, []durable.StoredRow{{ID: "a", Body: []byte("1")}}))
			}
			assert.Must(t, write("old"))
			restart := db.In("ALTER SEQUENCE SCHEMA." + name + " RESTART")
			run(t, admin, restart)
			if _, err := postgres.Open(ctx, admin, config); !errors.Is(err, postgres.ErrUnsafe) || !strings.Contains(err.Error(), name+" is behind") {
				t.Errorf("open: got %v, want ErrUnsafe for the sequence", err)
			}
			open(t, newPool(t, server.ConnString("postgres")+" default_transaction_read_only=on", nil), config)
			if strings.HasSuffix(name, "id_seq") {
				run(t, admin, restart)
				err := write("early")
				if !errors.Is(err, backends.ErrRefused) || errors.Is(err, backends.ErrCommitted) || failure.IsPermanent(err) || !strings.Contains(err.Error(), "RepairSequences") {
					t.Errorf("write: got %v, want a refusal that can be retried, with the remedy", err)
				}
			}
			run(t, admin, restart)
			assert.Must(t, postgres.RepairSequences(ctx, admin, config))
			open(t, admin, config)
			assert.Must(t, write("new"))

			run(t, admin, restart+" WITH 5000000")
			open(t, admin, config)
			assert.Must(t, postgres.RepairSequences(ctx, admin, config))
			assert.Equal(t, fmt.Sprint(texts(t, db.In("SELECT (last_value >= 5000000)::text FROM SCHEMA."+name))), "[true]")
		})
	}
}

// Open samples a large table, and the repair reads all of it.
func TestSequenceBehindALargeTable(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	db := open(t, admin, config)
	run(t, admin, db.In(`INSERT INTO SCHEMA.record (kind, key, fence, behind, body)
		SELECT 'test', n, CASE WHEN n = 77 THEN 9e9 ELSE n END, false, repeat('x', 1000)::bytea FROM generate_series(1, 4000) AS n`))
	if _, err := postgres.Open(t.Context(), admin, config); !errors.Is(err, postgres.ErrUnsafe) {
		t.Errorf("got %v, want ErrUnsafe", err)
	}
	assert.Must(t, postgres.RepairSequences(t.Context(), admin, config))
	assert.Equal(t, fmt.Sprint(texts(t, db.In("SELECT (nextval('SCHEMA.fence') > 9e9)::text"))), "[true]")
}

func TestOpenNamesMissingGrants(t *testing.T) {
	t.Parallel()
	for revoke, want := range map[string]string{
		"USAGE ON ALL SEQUENCES IN SCHEMA %[1]q":       "lacks USAGE ON SEQUENCE fence:",
		"ALL ON %[1]q.entry":                           "lacks INSERT ON entry, SELECT ON entry:",
		"UPDATE ON %[1]q.log_view":                     "lacks UPDATE ON log_view:",
		"ALL ON %[1]q.log, %[1]q.mark, %[1]q.log_view": "", // A role for records.
		"USAGE ON SEQUENCE %[1]q.log_id_seq":           "", // An identity column needs no grant.
		"INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA %[1]q FROM %[1]q; REVOKE ALL ON ALL SEQUENCES IN SCHEMA %[1]q": "", // A reader.
	} {
		config := newSchema(t)
		run(t, admin, fmt.Sprintf(`CREATE ROLE %[1]q LOGIN; GRANT USAGE ON SCHEMA %[1]q TO %[1]q; GRANT USAGE ON ALL SEQUENCES IN SCHEMA %[1]q TO %[1]q;
			GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA %[1]q TO %[1]q`, config.Schema))
		pool := newPool(t, server.ConnString("postgres")+" user='"+config.Schema+"'", nil)
		db := open(t, pool, config)
		useRecords(t, db, "k") // The documented grants suffice.
		useLogs(t, db, "k")
		run(t, admin, fmt.Sprintf("REVOKE "+revoke+" FROM %[1]q", config.Schema))
		if want == "" {
			open(t, pool, config)
		} else if _, err := postgres.Open(t.Context(), pool, config); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", revoke, err, want)
		}
	}
}
