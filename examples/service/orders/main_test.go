package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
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
	"github.com/goferry/goferry/internal/testenv/released"
)

// TestMain of a child process places orders until it is killed, or its test is gone. A third are too dear, and a third abandoned.
func TestMain(m *testing.M) {
	ctx, store := context.Background(), os.Getenv("ORDERS_STORE")
	if store == "" {
		os.Exit(m.Run())
	}
	d := orders(time.Second)
	if slices.Contains(os.Args, "changed") { // The reservation becomes the second command of its entry.
		d.Views[0] = goferry.Route("reserve", "inventory", func(e goferry.Entry[Step]) []change {
			return append([]change{{To: "book"}}, on("placed", reserve)(e)...)
		})
	}
	s := open(ctx, connect(ctx, store), d)
	for n, run := 0, rand.Text(); n < 1000; n++ { // Failures are part of the load.
		_, _ = s.orders.Submit(ctx, fmt.Sprint(run, n), "place", Step{"placed", Terms{"alice", "book", 1 + n%4, []int{7, 9000, 7}[n%3]}})
		if n > 2 && n%3 < 2 {
			_, _ = s.orders.Submit(ctx, fmt.Sprint(run, n-3), "pay", Step{Status: "paying"})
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
		s, start := open(t.Context(), goferry.Memory(), orders(15*time.Minute)), time.Now()
		s.demo(t.Context())
		got, want := audit(t, s), map[string]int{"paid": 1, "declined": 1, "expired": 1}
		if !maps.Equal(got, want) || time.Since(start).Round(time.Minute) != 15*time.Minute {
			t.Errorf("got %v after %v, want %v after 15 minutes", got, time.Since(start), want)
		}
	})
}

func TestALateReplyKeepsACancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, db, terms := t.Context(), goferry.Memory(), Terms{"alice", "book", 1, 1}
		must(0, open(ctx, db, orders(time.Hour)).close(ctx))
		alone := must(goferry.Open(ctx, db, orders(time.Hour))) // No reply can come without the inventory.
		must(alone.Submit(ctx, "order", "place", Step{"placed", terms}))
		must(alone.Submit(ctx, "order", "cancel", Step{Status: "cancelled"}))
		must(0, alone.Close(ctx))
		s := open(ctx, db, orders(time.Hour))
		time.Sleep(time.Minute)
		order, _, _ := s.orders.State(ctx, "order")
		if _, err := s.orders.Submit(ctx, "order", "pay", Step{Status: "paying"}); !errors.Is(err, errStatus) || order != (Order{"reserved", true, terms}) {
			t.Errorf("got %v for the payment of %v, want a rejection of a cancelled reservation", err, order)
		}
		time.Sleep(time.Hour)
		audit(t, s)
	})
}

// previousDir is where released.Previous has this example. When Previous moves, change it to examples/service/orders.
const previousDir = "examples/orders"

// previousBuild returns this test program as the previous release has it.
func previousBuild(t *testing.T) string {
	dir := filepath.Join(must(released.Extract("../../..", released.Previous, must(released.Cache()))), previousDir)
	program := filepath.Join(t.TempDir(), "orders")
	must(released.Run(dir, "go", "test", "-c", "-vet=off", "-buildvcs=false", "-o", program))
	return program
}

// The processes go through a rolling upgrade and a change of a rule, each with a rollback.
func TestKillsConserveMoneyAndStock(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes and database servers")
	}
	old, current, changed := []string{previousBuild(t)}, os.Args[:1], []string{os.Args[0], "changed"}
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
			t.Parallel()
			store := start(t)
			kill := func() []string { return nil }
			roll := func(builds ...[]string) { // Each process overlaps with the one before it.
				for n, args := range builds {
					cmd := exec.Command(args[0], args[1:]...)
					cmd.Env = append(os.Environ(), "ORDERS_STORE="+store)
					p := must(mishap.Start(cmd, "placed "))
					t.Cleanup(func() { p.Kill() })
					must(0, p.Await(10+n, instances.Patience))
					kill()
					kill = p.Kill
				}
			}
			roll(old, current, old, current)
			upgraded, db := time.Now(), connect(t.Context(), store)
			s := open(t.Context(), db, orders(time.Second))
			instances.Await(t, "delivery of the old entries", func() bool { return s.orders.Health(t.Context(), time.Since(upgraded)) == nil })
			must(0, s.close(t.Context()))
			roll(changed, current)
			kill()
			statuses := audit(t, open(t.Context(), db, orders(time.Second)))
			if t.Log(statuses); statuses["paid"] == 0 || statuses["declined"] == 0 || statuses["expired"] == 0 {
				t.Error("the orders did not end in every way")
			}
		})
	}
}
