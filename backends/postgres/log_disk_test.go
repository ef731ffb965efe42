package postgres_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

// Only the tables are on the disk that gets full. Without room for its WAL, the server would stop, as in TestDiskFull.
func TestLogsOnAFullDisk(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a server")
	}
	disk := smallDisk(t)
	assert.Must(t, os.Chmod(disk.Dir, 0o777))

	own := assert.Value(pgserver.Start())
	t.Cleanup(func() { own.Close() })

	admin, tables := newPool(t, own.ConnString("postgres"), nil), filepath.Join(disk.Dir, "tables")
	for _, statement := range []string{
		"COPY (SELECT) TO PROGRAM 'mkdir -m 700 " + tables + "'", // The directory must belong to the user of the server.
		"CREATE TABLESPACE small LOCATION '" + tables + "'",
		"CREATE DATABASE logs TABLESPACE small",
	} {
		assert.Must(t, assert.Err(admin.Exec(t.Context(), statement)))
	}

	pool := newPool(t, own.ConnString("logs"), nil)
	assert.Must(t, postgres.Migrate(t.Context(), pool, postgres.Config{}))
	storetest.LogsOnAFullDisk(t, open(t, pool, postgres.Config{}).Kind("test"), disk)
}
