// Production serves an outbox on PostgreSQL over HTTP, with metrics for Prometheus and probes for liveness and readiness.
// The alerts in alerts.yml work on its metrics, and nginx.conf spreads the wallets over several processes.
//
//	DATABASE_URL=postgres://localhost/bank go run .
//	curl -H 'Idempotency-Key: 1' -d cents=500 localhost:8080/wallets/ann/deposits
//	curl localhost:8080/metrics
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/sdk/metric"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/observe/otelferry"
	"github.com/goferry/goferry/outbox"
)

func main() {
	listen := flag.String("listen", "localhost:8080", "the `address` to listen on")
	store := flag.String("store", "", "the `URL` of the database, instead of DATABASE_URL")
	flag.Parse()
	if flag.NArg() > 0 {
		log.Fatal("every argument must be a flag: see -h")
	}

	listener, err := net.Listen("tcp", *listen)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("listening on", listener.Addr())

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	if err := run(ctx, cmp.Or(*store, os.Getenv("DATABASE_URL")), listener); err != nil {
		log.Fatal(err)
	}
}

// run serves until ctx ends. It then stops the server, the outbox and the store, in that order, because each uses the next.
func run(ctx context.Context, databaseURL string, listener net.Listener) error {
	pool, err := pgxpool.New(ctx, databaseURL)
	if err != nil {
		return err
	}
	defer pool.Close()

	err = postgres.Migrate(ctx, pool, postgres.Config{})
	if err != nil {
		return err
	}
	db, err := postgres.Open(ctx, pool, postgres.Config{})
	if err != nil {
		return err
	}
	defer db.Close()

	exporter, err := prometheus.New()
	if err != nil {
		return err
	}
	meters := metric.NewMeterProvider(metric.WithReader(exporter))
	options := outbox.Options{Instrument: otelferry.Outbox(otelferry.Config{Meters: meters})}
	options.Lanes = limits

	table := outbox.OnEngine[Receipt](db.Kind("wallets"))
	wallets, err := outbox.Open(write, table, func(d Deposit) string { return d.Account }, options)
	if err != nil {
		return err
	}

	err = serve(ctx, listener, routes(wallets)) // It returns once the HTTP server has shut down.

	closeCtx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return errors.Join(err, wallets.Close(closeCtx))
}

// serve answers requests until ctx ends, and then finishes those that have begun.
func serve(ctx context.Context, listener net.Listener, handler http.Handler) error {
	server := &http.Server{Handler: handler, ReadTimeout: 5 * time.Second}
	stopped := make(chan error, 1)
	go func() { stopped <- server.Serve(listener) }()

	select {
	case err := <-stopped:
		return err
	case <-ctx.Done():
	}

	shutdownCtx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return server.Shutdown(shutdownCtx)
}
