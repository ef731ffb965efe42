// Service books account postings over HTTP. Any number of instances can share one database. An
// acknowledged posting survives crashes and is booked exactly once, and an idempotency key always
// gets the same result, including a rejection.
//
//	go run . -store sqlite:accounts.db
//	curl -H 'Idempotency-Key: 1' -d '{"cents": 500}' localhost:8080/accounts/alice/entries
//	go run ./load -clients 200 -for 30s
//
// Use /healthz as the liveness probe: it stays healthy during a database outage. /readyz checks the
// database.
//
// Test it with go test -run /sqlite, or -run /postgres if PostgreSQL is installed.
//
// To copy it, follow examples/README.md. The tests, the load generator and the Dockerfile work only in goferry's repository.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/sdk/metric"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/observe/otelferry"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

var (
	listen  = flag.String("listen", cmp.Or(os.Getenv("LISTEN"), ":8080"), "`address` to listen on (LISTEN)")
	address = flag.String("store", "", "`where` the accounts are: sqlite:FILE or a PostgreSQL connection string (STORE, or else sqlite:accounts.db)")
	grace   = flag.Duration("grace", 20*time.Second, "how long requests under way may take when the service stops")
)

func main() {
	flag.Parse()
	if flag.NArg() > 0 {
		slog.Error("every argument must be a flag: see -h")
		os.Exit(2)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		slog.Error("the service has stopped", "error", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) (err error) {
	store, err := open(ctx, cmp.Or(*address, os.Getenv("STORE"), "sqlite:accounts.db")) // -h would print a flag's default.
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	reader, err := prometheus.New()
	if err != nil {
		return err
	}
	telemetry := otelferry.Config{Meters: metric.NewMeterProvider(metric.WithReader(reader))}
	observer, observerErr := otelferry.Observer(telemetry)
	accounts := write.Provide(store)
	lanes := ferry.PerKey(ferry.Config{Observer: observer, Values: ferry.NoValues}, Posting.account, accounts.Call)
	sweeper := projected.NewSweeper(write, store, statement.PendingKeys)
	sweeper.LogTo(slog.Default())
	sweeper.Every = schedule.Spaced(time.Second).Jittered()
	sweeper.Park = projected.Park{Tries: 10, Age: 24 * time.Hour}
	lag := func(ctx context.Context) (backends.Lag, error) { return statement.Lag(store, ctx) }
	_, lagErr := otelferry.Lag(telemetry, lag)
	_, gaugesErr := otelferry.Gauges(telemetry, lanes.Stats)
	if err := errors.Join(observerErr, lagErr, gaugesErr, otelferry.Sweeps(telemetry, sweeper)); err != nil {
		return err
	}

	ctx, quit := context.WithCancelCause(ctx)
	defer quit(nil)
	submit := func(ctx context.Context, p Posting) (outcome, error) {
		out, err := lanes.Submit(ctx, p)
		if errors.Is(err, sqlite.ErrStopped) {
			quit(err) // The disk has failed. Whoever started the service starts it anew, which opens the file again.
		}
		return out, err
	}
	recent, _ := lru.New[[2]string, Booked](10_000) // It fails only for sizes below 1.
	mux := (&service{store, submit, accounts.Await, lag, sweeper.Live, recent}).routes()
	mux.Handle("GET /metrics", promhttp.Handler())
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	listener, err := net.Listen("tcp", *listen)
	if err != nil {
		return err
	}
	fmt.Println("listening on", listener.Addr())

	sweeping, stopSweeping := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = sweeper.Run(sweeping) })
	running.Go(func() { quit(server.Serve(listener)) })
	<-ctx.Done()

	// In this order: no new requests, then the batches under way, then the views, then the store.
	end, cancel := context.WithTimeout(context.Background(), *grace)
	defer cancel()
	err = errors.Join(server.Shutdown(end), lanes.Close(end))
	stopSweeping()
	running.Wait()
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		err = errors.Join(cause, err)
	}
	return err
}
