// Package otelferry exports OpenTelemetry metrics and traces for ferries, sweepers and views.
//
// [Observer] instruments a ferry's batches, [Gauges] reports its queues, [Sweeps] instruments a
// sweeper, and [Lag] reports the lag of a view. A [Config] selects the providers and attributes:
//
//	cfg := otelferry.Config{Attributes: []attribute.KeyValue{attribute.String("goferry.name", "orders")}}
//	observer, err := otelferry.Observer(cfg)
//	lanes := ferry.PerKey(ferry.Config{Observer: observer}, Order.Key, call)
//	gauges, err := otelferry.Gauges(cfg, lanes.Stats)
//
// For Prometheus, give the meter provider OpenTelemetry's own exporter: see the example.
//
// # Metrics
//
// Times are in seconds. The metrics of calls, retries and visits that failed have the attribute
// error.type. It is "split" for a call whose batch was bisected.
//
//	goferry.batch.size           histogram, {input}   inputs of each call
//	goferry.batch.wait           histogram, s         how long the first input of each call had been waiting
//	goferry.batch.duration       histogram, s         how long each call took
//	goferry.refusals             counter, {input}     inputs rejected, by goferry.bound
//	goferry.retries              counter, {retry}     retries in calls, by the error.type of the run that failed
//	goferry.batch.overdue        counter, {batch}     calls that had not returned when their callers stopped waiting
//	goferry.batch.abandoned      counter, {input}     inputs whose callers left while their call was running
//	goferry.batch.throttled      counter, {attempt}   attempts that a throttled, busy or unavailable store rejected
//	goferry.batch.in_flight      sum, {batch}         calls that have not returned
//	goferry.batch.pausing        sum, {batch}         calls in backoff
//	goferry.batch.oldest         gauge, s             how long the oldest call in flight has been running
//	goferry.queue.size           sum, {input}         inputs accepted and not yet handed to a call
//	goferry.queue.weight         sum, 1               their weight
//	goferry.queue.oldest_wait    gauge, s             how long the oldest of them has been queued
//	goferry.queue.waiting        sum, {caller}        callers blocked by backpressure
//	goferry.lane.count           sum, {lane}          keys with something waiting, queued or in flight
//	goferry.view.pending         sum, {key}           keys that are committed but not fully projected
//	goferry.view.lag             gauge, s             how long the oldest of them has been pending
//	goferry.view.parked          sum, {key}           parked (dead-lettered) keys
//	goferry.view.backlog         sum, {entry}         log entries of pending keys that are not projected yet
//	goferry.sweeper.visits       counter, {visit}     by goferry.sweeper.result: done, pending, raced or failed
//	goferry.sweeper.rounds       counter, {round}     scans of the pending keys
//	goferry.sweeper.pending      gauge, {key}         pending keys in the latest complete scan
//	goferry.sweeper.backing_off  gauge, {key}         pending keys in backoff after a failure
//	goferry.sweeper.stuck        gauge, {operation}   visits and scans that exceed its Timeout
//	goferry.sweeper.oldest_stuck gauge, s             how long the oldest of them has taken
//
// A visit is a sweeper's attempt to project one pending key. Its result is raced if a concurrent
// write came first. Rejected inputs are counted by [Observer], not by [Gauges].
//
// # Spans
//
// Each batch has a root span, ferry.batch, with a link to the span of each of its callers. Samplers
// can see the links. The call's context carries the span, so the store client's spans are its
// children.
//
// With [Config].Propagate, each call of a service's view, and each delivery of messages, has a root span
// goferry.deliver, with a link to the request behind each entry, whichever process committed it.
//
// # Privacy
//
// Metrics and spans never contain inputs, outputs or error messages, only an error's type: see
// [Config].Kind. Keys appear on spans if [Config].Keys is set, and never on metrics.
package otelferry

import (
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"
)

const scope = "github.com/goferry/goferry/observe/otelferry"

// Config says where to report to, and what. The zero value reports to OpenTelemetry's global
// providers.
type Config struct {
	// Meters and Tracers get the metrics and the spans. The default is the global providers.
	Meters  metric.MeterProvider
	Tracers trace.TracerProvider
	// Attributes are added to every metric and span, for example to distinguish the ferries of a
	// process. The default is none.
	Attributes []attribute.KeyValue
	// Keys adds the key of each batch to its span, as goferry.key. The default is false.
	Keys bool
	// Propagate has [Instrument] store the trace context of each request in its metadata, as
	// "traceparent", and link the spans of its deliveries to it. The default is false.
	Propagate bool
	// Kind returns the kind of an error, for error.type. Set it for the errors of your own store.
	// There should be few kinds, and they must not have data of users. If Kind is nil or returns
	// "", the kind is that of an error of goferry: panic, goexit, count, timeout, canceled,
	// conflict, refused or unknown, and _OTHER for all other errors. Kind may be called
	// concurrently.
	Kind func(error) string
	// LagTimeout bounds each query of [Lag], which also takes at most half of the time that the
	// collection has left. The default is 2 seconds.
	LagTimeout time.Duration

	_ struct{}
}

func (c Config) meter() metric.Meter {
	if c.Meters == nil {
		return otel.Meter(scope)
	}
	return c.Meters.Meter(scope)
}

func (c Config) tracer() trace.Tracer {
	if c.Tracers == nil {
		return otel.Tracer(scope)
	}
	return c.Tracers.Tracer(scope)
}

// with returns the option that adds the attributes of c, and more, to a measurement.
func (c Config) with(more ...attribute.KeyValue) metric.MeasurementOption {
	return metric.WithAttributeSet(attribute.NewSet(append(more, c.Attributes...)...))
}
