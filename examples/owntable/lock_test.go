package owntable

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/proxy"
	"github.com/goferry/goferry/outbox"
)

// These are limits of withLock that a test reaches, and does not reach.
const (
	shortLimit = 200 * time.Millisecond
	longLimit  = time.Hour
)

// behindProxy returns a copy of config with a single connection, which passes through a new proxy.
func behindProxy(t *testing.T, config *pgxpool.Config) (*pgxpool.Config, *proxy.Proxy) {
	network := must(proxy.New("unix", server.Socket()))
	t.Cleanup(func() { network.Close() })

	config = config.Copy()
	config.MaxConns = 1
	config.ConnConfig.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", network.Addr().String())
	}
	return config, network
}

func openLocks(t *testing.T, config *pgxpool.Config) *pgxpool.Pool {
	locks := must(pgxpool.NewWithConfig(context.Background(), config.Copy()))
	t.Cleanup(locks.Close)
	return locks
}

// runLocked runs do as a batch whose key is the name of the test.
func runLocked(ctx context.Context, t *testing.T, locks *pgxpool.Pool, limit time.Duration, do func()) {
	call := func(ctx context.Context, _ string, _ []Posting) ([]outbox.Outcome[Line], error) {
		assert.NoError(t, ctx.Err())
		do()
		return nil, nil
	}
	must(withLock(locks, limit, call)(ctx, t.Name(), nil))
}

// lockIsFree reports whether nobody holds the lock of runLocked.
func (o operator) lockIsFree() bool {
	return o.number("pg_try_advisory_xact_lock(hashtextextended('"+o.t.Name()+"', 0))::int") == 1
}

func TestLockEndsConflictsOnAHotKey(t *testing.T) {
	t.Parallel()
	const instances, callers, postings = 3, 12, 8
	config := newSchema(t)

	var conflicts atomic.Int64
	var lanes []*ferry.Ferry[string, Posting, outbox.Outcome[Line]]
	for instance := range instances {
		remote, network := behindProxy(t, config)
		network.Slow(time.Duration(1+instance) * time.Millisecond)

		table := openTable(t, remote)
		commit := func(ctx context.Context, key, token string, body []byte, entries []outbox.Entry[Line]) (string, error) {
			next, err := table.Commit(ctx, key, token, body, entries)
			if errors.Is(err, backends.ErrConflict) {
				conflicts.Add(1)
			}
			return next, err
		}

		write := outbox.New(func(p Posting) string { return p.ID }, post, outbox.Config{})
		call := withLock(openLocks(t, remote), longLimit, write.Provide(outbox.Atomic(table, commit)).Call)
		lanes = append(lanes, ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(p Posting) string { return p.Account }, call))
		defer lanes[instance].Close(t.Context())
	}

	inParallel(callers, func(caller int) {
		for n := range postings {
			outcome, err := lanes[caller%instances].Submit(t.Context(), Posting{Account: "hot", ID: fmt.Sprint(caller, n), Cents: 1})
			assert.NoError(t, errors.Join(err, outcome.Err))
		}
	})
	assert.Equal(t, conflicts.Load(), 0)
	newOperator(t, config).checkBooks(callers * postings)
}

func TestLockIsReleased(t *testing.T) {
	t.Parallel()
	for _, ending := range []string{"return", "cancellation", "panic", "kill"} {
		t.Run(ending, func(t *testing.T) {
			remote, network := behindProxy(t, configOf(server))
			locks, admin := openLocks(t, remote), newOperator(t, configOf(server))
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()

			batch := func() {
				assert.Equal(t, admin.lockIsFree(), false)
				switch ending {
				case "cancellation":
					cancel()
				case "panic":
					panic("a bug")
				case "kill":
					network.Cut() // This is all that the server sees of a kill.
					until(t, "the release without a rollback", admin.lockIsFree)
				}
			}
			recovered := assert.Recovered(func() { runLocked(ctx, t, locks, longLimit, batch) })
			assert.Equal(t, recovered != nil, ending == "panic")
			until(t, "the release", admin.lockIsFree)

			// The pool's only connection is available again.
			runLocked(t.Context(), t, locks, longLimit, func() { assert.Equal(t, admin.lockIsFree(), false) })
		})
	}
}

func TestLockIsTakenFromAFrozenHolder(t *testing.T) {
	t.Parallel()
	locks, admin := openLocks(t, configOf(server)), newOperator(t, configOf(server))
	runLocked(t.Context(), t, locks, shortLimit, func() { until(t, "the end of the holder's session", admin.lockIsFree) })
}

func TestLockIsSkippedAfterTheWait(t *testing.T) {
	t.Parallel()
	config := configOf(server)
	config.MaxConns = 1
	locks, otherLocks := openLocks(t, config), openLocks(t, config)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	batches := 0
	runLocked(ctx, t, locks, longLimit, func() {
		runLocked(ctx, t, locks, shortLimit, func() { batches++ })      // It gets no connection.
		runLocked(ctx, t, otherLocks, shortLimit, func() { batches++ }) // It gets no lock.
	})
	assert.Equal(t, batches, 2)
	until(t, "the release", newOperator(t, config).lockIsFree)
}
