package otelferry

import (
	"context"

	"go.opentelemetry.io/otel/metric"

	"github.com/goferry/goferry/backends/durable"
)

// Sharing reports how well the keys of a database share transactions whenever metrics are collected.
// sharing is the method of a [durable.SharingReporter]. To stop the reports, unregister the registration.
// The error is that of a meter that rejects an instrument.
func Sharing(cfg Config, sharing func() durable.Sharing) (metric.Registration, error) {
	i := instruments{meter: cfg.meter()}
	writes := i.total("goferry.store.writes", "{write}", "Writes that the database handle has run.")
	transactions := i.total("goferry.store.transactions", "{transaction}", "Transactions that these writes have shared.")
	apart := i.sum("goferry.store.keys_apart", "{key}", "Keys that are kept out of the transactions of others.")
	if err := i.err(); err != nil {
		return nil, err
	}
	attributes := cfg.with()
	return i.meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		s := sharing()
		o.ObserveInt64(writes, int64(s.Writes), attributes)
		o.ObserveInt64(transactions, int64(s.Transactions), attributes)
		o.ObserveInt64(apart, int64(s.KeysApart), attributes)
		return nil
	}, writes, transactions, apart)
}
