package otelferry

import (
	"context"

	"go.opentelemetry.io/otel/metric"
)

// commands reports the answers of a service whenever metrics are collected.
func commands(cfg Config, totals func() (accepted, rejected, duplicate uint64)) (metric.Registration, error) {
	i := instruments{meter: cfg.meter()}

	answered := i.total("goferry.commands", "{command}", "Requests that were accepted, rejected, or recognized as duplicates.")
	if err := i.err(); err != nil {
		return nil, err
	}

	result := func(name string) metric.ObserveOption { return cfg.labelled("goferry.command.result", name).with() }

	return i.meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		accepted, rejected, duplicate := totals()

		o.ObserveInt64(answered, int64(accepted), result("accepted"))
		o.ObserveInt64(answered, int64(rejected), result("rejected"))
		o.ObserveInt64(answered, int64(duplicate), result("duplicate"))

		return nil
	}, answered)
}
