package otelferry

import (
	"context"

	"go.opentelemetry.io/otel/metric"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/ferry"
)

// Gauges reports the queues and lanes of a ferry whenever metrics are collected. stats is the
// [ferry.Ferry.Stats] of that ferry. To stop the reports, unregister the registration. The error is
// that of a meter that refuses an instrument.
func Gauges[K comparable](cfg Config, stats func() ferry.Stats[K]) (metric.Registration, error) {
	i := instruments{meter: cfg.meter()}
	lanes := i.sum("goferry.lane.count", "{lane}", "Keys with something waiting, queued or in flight.")
	waiting := i.sum("goferry.queue.waiting", "{caller}", "Callers blocked by backpressure.")
	size := i.sum("goferry.queue.size", "{input}", "Inputs accepted and not yet handed to a call.")
	weight := i.sum("goferry.queue.weight", "1", "Weight of the inputs accepted and not yet handed to a call.")
	inFlight := i.sum("goferry.batch.in_flight", "{batch}", "Calls that have not returned.")
	pausing := i.sum("goferry.batch.pausing", "{batch}", "Calls in backoff before a retry.")
	longest := i.oldest("goferry.batch.oldest", "How long the oldest call in flight has been running.")
	oldest := i.oldest("goferry.queue.oldest_wait", "How long the oldest input has been queued.")
	if err := i.err(); err != nil {
		return nil, err
	}
	attributes := cfg.with()
	return cfg.registerNumbered("ferry", func(_ context.Context, o metric.Observer, number metric.ObserveOption) error {
		s := stats()
		o.ObserveInt64(lanes, int64(s.Lanes), attributes)
		o.ObserveInt64(waiting, int64(s.Waiting), attributes)
		o.ObserveInt64(size, int64(s.Queued), attributes)
		o.ObserveInt64(weight, int64(s.QueuedWeight), attributes)
		o.ObserveInt64(inFlight, int64(s.InFlight), attributes)
		o.ObserveInt64(pausing, int64(s.Pausing), attributes)
		o.ObserveFloat64(longest, s.OldestCall.Seconds(), attributes, number)
		o.ObserveFloat64(oldest, s.OldestWait.Seconds(), attributes, number)
		return nil
	}, lanes, waiting, size, weight, inFlight, pausing, longest, oldest)
}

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
