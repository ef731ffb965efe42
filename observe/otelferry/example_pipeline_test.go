package otelferry_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"sync"

	"go.opentelemetry.io/otel/sdk/metric"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/observe/otelferry"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// A pipeline that you wire yourself needs four functions to export all metrics of the alert rules: Observer and Gauges
// for its ferry, Lag for its view, and Sweeps for its sweeper. An outbox needs only [otelferry.Outbox].
func Example_pipeline() {
	meters := metric.NewMeterProvider() // Give it a reader, as the example for Prometheus does.

	lanes, stop, err := startMonitored(otelferry.Config{Meters: meters})
	if err != nil {
		log.Fatal(err)
	}
	defer stop()

	outcome, err := lanes.Submit(context.Background(), payment{ID: "1", Account: "ann", Cents: 500})
	fmt.Println(outcome.Result, outcome.Status, err)
	// Output: 500 projected <nil>
}

func startMonitored(cfg otelferry.Config) (lanes *paymentLanes, stop func(), err error) {
	var store paymentLogs = memory.NewLog[string, int, string, int]()
	if err := balanceView.Register(store, context.Background()); err != nil {
		return nil, nil, err
	}

	observer, err := otelferry.Observer(cfg)
	if err != nil {
		return nil, nil, err
	}
	config := ferry.Config{Observer: ferry.Observers(observer, ferry.LogObserver(slog.Default())), Values: ferry.NoValues}
	lanes = ferry.PerKey(config, func(p payment) string { return p.Account }, writePayments.Provide(store).Call)

	sweeper := projected.NewSweeper(writePayments, store, balanceView.PendingKeys)
	sweeper.LogTo(slog.Default()) // Before Sweeps, whose hooks LogTo would replace.

	sweepsErr := otelferry.Sweeps(cfg, sweeper)
	_, gaugesErr := otelferry.Gauges(cfg, lanes.Stats)
	_, lagErr := otelferry.Lag(cfg, func(ctx context.Context) (backends.Lag, error) { return balanceView.Lag(store, ctx) })
	if err := errors.Join(sweepsErr, gaugesErr, lagErr); err != nil {
		return nil, nil, errors.Join(err, lanes.Close(context.Background()))
	}

	ctx, stopSweeper := context.WithCancel(context.Background())
	var sweeping sync.WaitGroup
	sweeping.Go(func() { _ = sweeper.Run(ctx) })

	return lanes, func() {
		_ = lanes.Close(ctx)
		stopSweeper()
		sweeping.Wait()
	}, nil
}

type payment struct {
	ID, Account string
	Cents       int
}

type (
	paymentLogs  = backends.LogStore[string, int, string, int]
	paymentLanes = ferry.Ferry[string, payment, projected.Outcome[*backends.Error, int]]
)

// pay is the step. Its entry and its result are both the new balance.
func pay(balance int, p payment, _ int64) (next, entry, result int, accepted bool) {
	balance += p.Cents
	return balance, balance, balance, true
}

// putBalance stands for a write to your read model.
func putBalance(paymentLogs, context.Context, string, int, int64) error { return nil }

var (
	balanceView   = projected.StateView[paymentLogs, string, int, string, int]("balance", putBalance)
	writePayments = projected.OnLogs(
		func(p payment) string { return p.ID }, pay, func(at backends.At[string, int]) int { return at.Entry }, schedule.Recurs(3), balanceView)
)
