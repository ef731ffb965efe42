package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// An entry that a view's table rejects is skipped, an outage skips nothing, and neither error quotes a value.
func TestViewErrors(t *testing.T) {
	t.Parallel()
	const secret, large = "ann@example.com", 3_000_000_000
	config, role := newSchema(t), fmt.Sprint("tenant_", schemas.Add(1))
	run(t, admin, fmt.Sprintf(`SET LOCAL search_path TO %[1]q;
		CREATE TABLE t (n int UNIQUE CHECK (n > 0), parent int REFERENCES t (n) INITIALLY DEFERRED, note text);
		CREATE VIEW small AS SELECT * FROM t WHERE n < 10 WITH CHECK OPTION;
		CREATE FUNCTION fail(code text, value text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE 'bad %%', value USING ERRCODE = code; END $$;
		CREATE SEQUENCE used MAXVALUE 2; SELECT setval('used', 2);
		CREATE ROLE %[2]s; GRANT USAGE ON SCHEMA %[1]q TO %[2]s; GRANT INSERT ON t TO %[2]s;
		ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t WITH CHECK (n < 10)`, config.Schema, role))
	type step = func(context.Context, postgres.Tx) error
	exec := func(sql string, args ...any) step {
		return func(ctx context.Context, tx postgres.Tx) error { _, err := tx.Exec(ctx, sql, args...); return err }
	}
	tests := []struct {
		name    string
		do      step
		skipped bool
		says    string
	}{
		{"overflow", exec("INSERT INTO t VALUES ($1)", large), true, "insert: "},
		{"overflow in a batch", func(ctx context.Context, tx postgres.Tx) error {
			var batch pgx.Batch
			batch.Queue("INSERT INTO t VALUES ($1)", large)
			return tx.SendBatch(ctx, &batch).Close()
		}, true, "insert: "},
		{"overflow in a copy", func(ctx context.Context, tx postgres.Tx) error {
			_, err := tx.CopyFrom(ctx, pgx.Identifier{"t"}, []string{"n"}, pgx.CopyFromRows([][]any{{large}}))
			return err
		}, true, "int4"},
		{"not a number", exec("INSERT INTO t VALUES ($1)", secret), true, "invalid input syntax"},
		{"regular expression", exec("SELECT '' ~ $1", "("+secret), true, "invalid_regular_expression"},
		{"time zone", exec("SELECT now() AT TIME ZONE $1::text", secret), true, "invalid_parameter_value"},
		{"NUL", exec("INSERT INTO t (note) VALUES ($1)", secret+"\x00"), true, ""},
		{"check", exec("INSERT INTO t VALUES (-1, NULL, $1)", secret), true, "t_n_check"},
		{"deferred", exec("INSERT INTO t VALUES (1, 2)"), true, "t_parent_fkey"},
		{"cardinality", exec("INSERT INTO t VALUES (1), (1) ON CONFLICT (n) DO UPDATE SET n = 1"), true, "21000"},
		{"check option", exec("INSERT INTO small VALUES (10)"), true, "44000"},
		{"row security", exec("SET LOCAL ROLE " + role + "; INSERT INTO t VALUES (10)"), true, "42501"},
		{"text search", exec("SELECT to_tsquery($1)", secret+" & &"), true, "42601"},
		{"raise", exec("SELECT fail('P0001', $1)", secret), true, "raised an exception"},
		{"raise of a custom code", exec("SELECT fail('AB123', $1)", secret), true, "AB123"},
		{"raise of a custom code in a known class", exec("SELECT fail('22ZZZ', $1)", secret), true, "data_exception"},
		{"raise of a constraint", exec("SELECT fail('23514', $1)", secret), true, "check_violation; the message is in the server's log (SQLSTATE 23514)"},
		{"raise of an outage", exec("SELECT fail('55000', $1)", secret), false, "55000"},
		{"missing table", exec("TABLE absent"), false, `"absent" does not exist`},
		{"missing privilege", exec("SET LOCAL ROLE " + role + "; TABLE t"), false, "permission denied"},
		{"missing role", exec("SET LOCAL ROLE absent"), false, "22023"},
		{"exhausted sequence", exec("SELECT nextval('used')"), false, "sequence_generator_limit_exceeded; the message is in the server's log (SQLSTATE 2200H)"},
		{"syntax", exec("INSERT '" + secret + "'"), false, "syntax error"},
		{"wrong Go type", exec("INSERT INTO t VALUES ($1)", struct{ S string }{secret}), false, "unable to encode"},
		{"scan", func(ctx context.Context, tx postgres.Tx) error {
			return tx.QueryRow(ctx, "SELECT $1::bigint", large).Scan(new(int32))
		}, false, "unable to scan"},
		{"lost session", exec("SELECT pg_terminate_backend(pg_backend_pid())"), false, "57P01"},
	}
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
		s := newShownLogs(open(t, newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
			c.ConnConfig.DefaultQueryExecMode = mode
			c.ConnConfig.RuntimeParams["search_path"] = fmt.Sprintf("%q", config.Schema)
		}), config))
		for _, tt := range tests {
			t.Run(mode.String()+"/"+tt.name, func(t *testing.T) {
				key := fmt.Sprint(schemas.Add(1))
				write := s.pipeline(func(_ *shownLogs, ctx context.Context, tx postgres.Tx, _ string, _ entries) error {
					if err := tt.do(ctx, tx); err != nil {
						return fmt.Errorf("insert: %w", err)
					}
					return nil
				})
				got, err := write.Call(t.Context(), key, []string{"a"})
				if err != nil || got[0].Status != projected.Committed || !errors.Is(got[0].Err, backends.ErrRefused) {
					t.Fatalf("got %+v, %v, want it committed, and refused by the view", got, err)
				}
				write.Resume(t.Context(), key) // Stores the cause of a stall.
				stored, left := assert.Value(s.Read(t.Context(), key)).Marks[0].Stall, assert.Value(s.Left(t.Context(), key, "kit"))
				if len(left) > 0 {
					stored = left[0].Cause
				}
				if len(left) > 0 != tt.skipped || failure.IsPermanent(got[0].Err) != tt.skipped {
					t.Errorf("got %d skipped for %v, want skipped: %v", len(left), got[0].Err, tt.skipped)
				}
				text := fmt.Sprintf("%v; stored: %s", got[0].Err, stored)
				if stored == "" || !strings.Contains(text, tt.says) || strings.Contains(text, secret) || strings.Contains(text, fmt.Sprint(large)) {
					t.Errorf("got %s, want %q, a stored cause, and no values", text, tt.says)
				}
			})
		}
	}
}

// The server has the list of its codes in a file.
func TestEveryConditionHasItsName(t *testing.T) {
	t.Parallel()

	const errorCodes = `SELECT fields[1] || ' ' || fields[2] FROM pg_config,
		regexp_matches(pg_read_file(setting || '/errcodes.txt'), '^(\w{5}) +E +\w+ +(\w+)', 'gn') AS fields WHERE name = 'SHAREDIR'`
	conditions := texts(t, errorCodes)
	if len(conditions) < 200 {
		t.Fatalf("found only %d conditions", len(conditions))
	}

	for _, condition := range conditions {
		code, name, _ := strings.Cut(condition, " ")
		assert.Equal(t, postgres.ConditionNames[code], name)
	}
}

func TestResetAllIsNamedAsTheCause(t *testing.T) {
	t.Parallel()

	db := newDB(t, nil)
	service := openCounter(t, db, goferry.TxView("resets", func(ctx context.Context, tx postgres.Tx, _ []goferry.Entry[int]) error {
		_, err := tx.Exec(ctx, "RESET ALL")
		return err
	}))

	_, err := service.Submit(t.Context(), "k", "1", 1)
	if !errors.Is(err, backends.ErrUnknown) || !strings.Contains(err.Error(), "has run RESET ALL") {
		t.Errorf("got %v, want an unknown outcome that names RESET ALL", err)
	}
	assert.Equal(t, assert.Value(db.Kind("counter").ReadLog(t.Context(), "k", nil)).Len, 0)
}
