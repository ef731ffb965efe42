// Package otelferry exports OpenTelemetry metrics and traces for ferries, sweepers and views.
//
// [Observer] instruments a ferry's batches, [Gauges] reports its queues, [Sweeps] instruments a
// sweeper, and [Lag] reports the lag of a view. A [Config] selects the providers and attributes:
//
//	cfg := otelferry.Config{Attributes: []attribute.KeyValue{attribute.String("goferry.name", "orders")}}
//	observer, err := otelferry.Observer(cfg)
//	lanes := ferry.PerKey(ferry.Config{Observer: observer, Values: ferry.NoValues}, Order.Key, call)
//	gauges, err := otelferry.Gauges(cfg, lanes.Stats)
//
// [Outbox] sets up all of these for an outbox, and [Instrument] for a service. For Prometheus, give the
// meter provider OpenTelemetry's own exporter: see the example.
//
// # Metrics
//
// See docs/metrics.md and docs/service/metrics.md for every metric with its type, meaning and attributes.
//
// # Spans
//
// Each batch has a root span, ferry.batch, with a link to the span of each of its callers. Samplers
// can see the links. The call's context carries the span, so the store client's spans are its
// children. Statements that keys share, as those of an outbox on PostgreSQL, run without that context.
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
	//
	// The counters, sums and histograms of sources with equal attributes add up. Gauges cannot, so
	// those of each further source get the attribute goferry.number, from 2, until it is closed.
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
