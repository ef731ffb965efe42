// Wallet is an HTTP service to copy, by the steps in examples/README.md. Any number of instances can share one database.
//
//	go run . -store sqlite:wallets.db
//	curl -H 'Idempotency-Key: 1' -d '{"Cents": 500}' localhost:8080/wallets/alice/deposit
//	curl -H 'Idempotency-Key: 2' -d '{"Cents": 50}' localhost:8080/wallets/alice/withdraw
//	curl -H 'Idempotency-Key: 3' -d '{"To": "bob", "Cents": 200}' localhost:8080/wallets/alice/transfer
//	curl localhost:8080/wallets/bob
//	curl 'localhost:8080/wallets/alice/history?before=2'
//
// /healthz is the liveness probe, which passes during a database outage, and /readyz checks the
// database. /metrics is for Prometheus, with the rules in alerts.yml. There is no authentication.
package main

import (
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

	"go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/sdk/metric"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/observe/otelferry"
)

// limits keep the service useful under overload. docs/lanes.md derives them from the deadline of a request.
var limits = ferry.Config{
	MaxQueuedPerKey: 512,                    // What one wallet finishes in two fifths of the deadline, at a batch a second.
	MaxInFlight:     256,                    // The batches that the database finishes in a fifth of the deadline.
	StallAfter:      250 * time.Millisecond, // With MaxInFlight alone, stuck wallets would block the others.
}

func main() {
	listen := flag.String("listen", "localhost:8080", "`address` to listen on")
	store := flag.String("store", "sqlite:wallets.db", "the `database`: "+stores)
	flag.Parse()
	if flag.NArg() > 0 {
		log.Fatal("every argument must be a flag: see -h")
	}

	if err := run(*listen, *store); err != nil {
		log.Fatal(err)
	}
}

func run(listen, store string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	db, err := openDatabase(ctx, store)
	if err != nil {
		return err
	}
	defer db.Close()
	listener, err := net.Listen("tcp", listen)
	if err != nil {
		return err
	}
	exporter, err := prometheus.New()
	if err != nil {
		return err
	}
	wallet := definition()
	wallet.Lanes = limits
	wallet.Instrument = otelferry.Instrument(otelferry.Config{Meters: metric.NewMeterProvider(metric.WithReader(exporter))})
	wallets, err := goferry.Open(ctx, db, wallet)
	if err != nil {
		return err
	}
	fmt.Println("listening on", listener.Addr())

	server := &http.Server{Handler: routes(wallets), ReadTimeout: 10 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()
	select {
	case err = <-failed:
	case <-ctx.Done():
	}
	grace, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	return errors.Join(err, server.Shutdown(grace), wallets.Close(grace))
}
