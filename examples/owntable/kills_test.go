package owntable

import (
	"context"
	"net"
	"os"
	"os/exec"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// writerDatabase is the environment variable that makes the test binary write until it is killed.
const writerDatabase = "OWNTABLE_WRITER_DATABASE"

func writeForever(database string) error {
	table := must(Open(context.Background(), must(pgxpool.ParseConfig(database))))
	store := outbox.Atomic(table, Share(table).Commit)
	return sim.ForOutbox(func(*testing.T) outbox.Table[Line] { return store }, writeConfig, lineOf).WriteForever(store)
}

func TestKitWithKillsAndABadNetwork(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("kills processes and a server")
	}

	config := newSchema(t)
	searchPath := " search_path=" + config.ConnConfig.RuntimeParams["search_path"]
	open := func(t *testing.T) outbox.Table[Line] { return openShared(t, config) }

	kit := sim.ForOutbox(open, writeConfig, lineOf)
	kit.Histories = 20
	kit.SecondHandle = func(t *testing.T, _ outbox.Table[Line]) outbox.Table[Line] { return open(t) }

	kit.Child.Start = func(t *testing.T, _ string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), os.Args[0])
		cmd.Env = append(os.Environ(), writerDatabase+"="+testDatabase+searchPath+" application_name=killed")
		return cmd
	}
	kit.Child.Open = func(t *testing.T, _ string) outbox.Table[Line] {
		admin := newOperator(t, config)
		until(t, "the end of the writer's sessions", func() bool {
			return admin.number("count(*) FROM pg_stat_activity WHERE application_name = 'killed'") == 0
		})
		return open(t)
	}

	kit.Server.Address = func(*testing.T) string { return server.Socket() }
	kit.Server.Dial = func(t *testing.T, address string) outbox.Table[Line] {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return open(t) // It is the server's own socket.
		}
		return openShared(t, must(pgxpool.ParseConfig(testDatabase+searchPath+" sslmode=disable host="+host+" port="+port)))
	}
	kit.Server.Start = func(t *testing.T) (store outbox.Table[Line], kill, restart func()) {
		own := startServer()
		t.Cleanup(func() { own.Close() })
		return openShared(t, configOf(own)), own.Kill, func() { assert.Must(t, own.Run()) }
	}

	kit.Test(t)
}
