package postgres_test

import (
	"context"
	"os"
	"os/exec"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/internal/storetest"
)

// childMode is an environment variable. If it is set, the test binary does not run tests, but the
// function of children that it names.
const childMode = "GOFERRY_POSTGRES_CHILD"

// children has the functions that tests run in other processes.
var children = map[string]func(ctx context.Context, args []string) error{
	"write":                   connecting(writeRows),
	"serve and write":         serving(writeViews),
	"serve and write logs":    serving(writeLogs),
	"serve and write shown":   serving(writeShown),
	"serve and write batches": serving(writeBatches),
	"serve and write outbox":  serving(writeReceipts),
	"serve and write cached":  serving(writeCachedReceipts),
	"write long":              childLongLog,
	"migrate":                 childMigrate,
	"freeze":                  childFreeze,

	"table in two writes":  connecting(tableKits["table in two writes"].writeForever),
	"table without rounds": connecting(tableKits["table without rounds"].writeForever),
	"table in rounds":      connecting(tableKits["table in rounds"].writeForever),
	"table with a cache":   connecting(tableKits["table with a cache"].writeForever),

	"Open on a kind":  connecting(receiptStores["kind"].payForever),
	"Open on a table": connecting(receiptStores["table"].payForever),
}

// child returns a command that runs one of children in another process.
func child(t *testing.T, part string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env = append(os.Environ(), childMode+"="+part)
	return cmd
}

// awaitSessionsEnd waits until the sessions of a killed client have ended, because the server may
// still run their statements.
func awaitSessionsEnd(t *testing.T, pool *pgxpool.Pool, name string) {
	t.Helper()
	storetest.Until(t, "the end of its sessions", func() bool {
		var sessions int
		err := pool.QueryRow(t.Context(), `SELECT count(*) FROM pg_stat_activity WHERE application_name = $1`, name).Scan(&sessions)
		if err != nil {
			t.Fatal(err)
		}
		return sessions == 0
	})
}
