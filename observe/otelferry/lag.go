package otelferry

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/metric"

	"github.com/goferry/goferry/backends"
)

// lagTimeout is below Prometheus's default scrape timeout of 10 seconds even for several views,
// whose callbacks run one after another.
const lagTimeout = 2 * time.Second

// Lag reports a view's lag, backlog and parked keys whenever metrics are collected. lag is that of
// the store, such as durable.Store.Lag, or for package outbox that of its engine. It queries the store
// each time, so one process is enough, and it needs no sweeper. Name each view in the attributes of cfg.
//
// lag must return when its context expires, after [Config].LagTimeout. If it fails, the error goes
// to [otel.Handle] and only this view's metrics are omitted.
//
// To stop the reports, unregister the registration. The error is that of a meter that rejects an
// instrument.
func Lag(cfg Config, lag func(context.Context) (backends.Lag, error)) (metric.Registration, error) {
	attributes := cfg.with()
	return observeLags(cfg, "view", func(ctx context.Context) ([]viewLag, error) {
		now, err := lag(ctx)
		return []viewLag{{now, attributes}}, err
	})
}

// namedLags is [Lag] for views whose names are known only when the metrics are collected.
func namedLags(cfg Config, lags func(context.Context) (map[string]backends.Lag, error)) (metric.Registration, error) {
	return observeLags(cfg, "named views", func(ctx context.Context) (views []viewLag, _ error) {
		byName, err := lags(ctx)
		for name, lag := range byName {
			views = append(views, viewLag{lag, cfg.labelled("goferry.view", name).with()})
		}
		return views, err
	})
}

// viewLag is the lag of a view with the attributes of its metrics.
type viewLag struct {
	backends.Lag
	attributes metric.ObserveOption
}

// observeLags reports the result of query whenever metrics are collected. gauges names their [series].
func observeLags(cfg Config, gauges string, query func(context.Context) ([]viewLag, error)) (metric.Registration, error) {
	i := instruments{meter: cfg.meter()}
	pending := i.sum("goferry.view.pending", "{key}", "Keys with entries that are not projected yet.")
	parked := i.sum("goferry.view.parked", "{key}", "Parked keys, which sweepers no longer retry.")
	backlog := i.sum("goferry.view.backlog", "{entry}", "Log entries of pending keys that are not projected yet.")
	age := i.oldest("goferry.view.lag", "How long the oldest pending key has been pending.")
	if err := i.err(); err != nil {
		return nil, err
	}
	return cfg.registerNumbered(gauges, func(ctx context.Context, o metric.Observer, number metric.ObserveOption) error {
		ctx, cancel := context.WithTimeout(ctx, cfg.lagLimit(ctx))
		defer cancel()
		views, err := query(ctx)
		if err != nil {
			otel.Handle(fmt.Errorf("otelferry: view lag: %w", err))
			return nil // After an error the SDK would export none of the application's metrics.
		}
		for _, view := range views {
			o.ObserveInt64(pending, view.Pending, view.attributes)
			o.ObserveInt64(parked, view.Parked, view.attributes)
			o.ObserveInt64(backlog, view.Entries, view.attributes)
			o.ObserveFloat64(age, view.Age.Seconds(), view.attributes, number)
		}
		return nil
	}, pending, parked, backlog, age)
}

// lagLimit leaves time for the rest of the collection, which the SDK drops if ctx expires.
func (c Config) lagLimit(ctx context.Context) time.Duration {
	limit := cmp.Or(c.LagTimeout, lagTimeout)
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	return limit
}
