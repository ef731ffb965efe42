package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/testenv/instances"
	"github.com/goferry/goferry/internal/testenv/mishap"
)

// TestMain of a child process places orders until it is killed, or its test is gone. A third are too dear, and a third abandoned.
func TestMain(m *testing.M) {
	ctx, store := context.Background(), os.Getenv("ORDERS_STORE")
	if store == "" {
		os.Exit(m.Run())
	}
	s := open(ctx, connect(ctx, store), time.Second)
	for n, run := 0, rand.Text(); n < 1000; n++ { // Failures are part of the load.
		_, _ = s.orders.Submit(ctx, fmt.Sprint(run, n), "place", Order{"placed", "alice", "book", 1 + n%4, []int{7, 9000, 7}[n%3]})
		if n > 2 && n%3 < 2 {
			_, _ = s.orders.Submit(ctx, fmt.Sprint(run, n-3), "pay", Order{Status: "paying"})
		}
		fmt.Println("placed", n)
		time.Sleep(20 * time.Millisecond)
	}
}

// connect returns a database that lasts as long as the process.
func connect(ctx context.Context, store string) goferry.DB {
	switch {
	case strings.HasPrefix(store, "mongodb:"):
		database := must(mongo.Connect(options.Client().ApplyURI(store))).Database("shop")
		must(0, mongodb.Migrate(ctx, database, mongodb.Config{}))
		return must(mongodb.Open(ctx, database, mongodb.Config{}))
	case strings.HasSuffix(store, ".db"):
		return must(sqlite.Open(ctx, store, sqlite.Config{}))
	}
	pool := must(pgxpool.New(ctx, store))
	must(0, postgres.Migrate(ctx, pool, postgres.Config{}))
	return must(postgres.Open(ctx, pool, postgres.Config{}))
}

// audit waits until every order has ended, checks the totals, and counts the orders by status.
func audit(t *testing.T, s shop) (statuses map[string]int) {
	var stock, money int
	instances.Await(t, "end of all orders", func() bool {
		statuses, stock, money = map[string]int{}, 1000, 5000
		for key, err := range s.orders.Keys(t.Context()) {
			order, _, err := s.orders.State(t.Context(), must(key, err))
			if statuses[must(order, err).Status]++; order.Status == "paid" {
				stock, money = stock-order.Quantity, money-order.Cents
			}
		}
		return statuses["placed"]+statuses["reserved"]+statuses["paying"] == 0
	})
	must(0, s.orders.WaitIdle(t.Context()))
	gotStock, _, _ := s.inventory.State(t.Context(), "book")
	gotMoney, _, _ := s.payments.State(t.Context(), "alice")
	if must(0, s.close(t.Context())); gotStock != stock || gotMoney != money {
		t.Errorf("got %d books and %d cents, want %d and %d", gotStock, gotMoney, stock, money)
	}
	return statuses
}

func TestSagaInVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, start := open(t.Context(), goferry.Memory(), 15*time.Minute), time.Now()
		s.demo(t.Context())
		got, want := audit(t, s), map[string]int{"paid": 1, "declined": 1, "expired": 1}
		if !maps.Equal(got, want) || time.Since(start).Round(time.Minute) != 15*time.Minute {
			t.Errorf("got %v after %v, want %v after 15 minutes", got, time.Since(start), want)
		}
	})
}

func TestKillsConserveMoneyAndStock(t *testing.T) {
	for name, start := range map[string]func(t *testing.T) string{
		"sqlite":   func(t *testing.T) string { return filepath.Join(t.TempDir(), "orders.db") },
		"postgres": func(t *testing.T) string { return instances.Postgres(t).ConnString("postgres") },
		"mongodb": func(t *testing.T) string {
			cluster := must(mongotest.Start(t.Context(), mongotest.Config{}))
			t.Cleanup(func() { must(0, cluster.Close()) })
			return cluster.URI("shop")
		},
	} {
		t.Run(name, func(t *testing.T) {
			if t.Parallel(); testing.Short() {
				t.Skip("starts processes and database servers")
			}
			store := start(t)
			kill := func() []string { return nil }
			for n := range 4 { // Each process overlaps with the one before it.
				cmd := exec.Command(os.Args[0])
				cmd.Env = append(os.Environ(), "ORDERS_STORE="+store)
				p := must(mishap.Start(cmd, "placed "))
				t.Cleanup(func() { p.Kill() })
				must(0, p.Await(15+n, instances.Patience))
				kill()
				kill = p.Kill
			}
			kill()
			statuses := audit(t, open(t.Context(), connect(t.Context(), store), time.Second))
			if t.Log(statuses); statuses["paid"] == 0 || statuses["declined"] == 0 || statuses["expired"] == 0 {
				t.Error("the orders did not end in every way")
			}
		})
	}
}
