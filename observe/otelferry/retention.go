package otelferry

import (
	"context"
	"fmt"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/metric"
)

// retentionLag reports the result of query whenever metrics are collected. It treats a failure as [Lag] does.
func retentionLag(cfg Config, query func(context.Context) (time.Duration, error)) (metric.Registration, error) {
	i := instruments{meter: cfg.meter()}
	gauge := i.oldest("goferry.retention.lag", "How long ago the pass of retention after the last complete one was due.")
	if err := i.err(); err != nil {
		return nil, err
	}

	attributes := cfg.with()
	return cfg.registerNumbered("retention", func(ctx context.Context, o metric.Observer, number metric.ObserveOption) error {
		ctx, cancel := context.WithTimeout(ctx, cfg.lagLimit(ctx))
		defer cancel()

		lag, err := query(ctx)
		if err != nil {
			otel.Handle(fmt.Errorf("otelferry: retention lag: %w", err))
			return nil // After an error the SDK would export none of the application's metrics.
		}
		o.ObserveFloat64(gauge, lag.Seconds(), attributes, number)
		return nil
	}, gauge)
}
