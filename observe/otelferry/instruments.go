package otelferry

import (
	"errors"
	"fmt"

	"go.opentelemetry.io/otel/metric"
)

// instruments makes instruments, and collects their errors.
type instruments struct {
	meter metric.Meter
	errs  []error
}

func (i *instruments) counter(name, unit, what string) metric.Int64Counter {
	c, err := i.meter.Int64Counter(name, metric.WithUnit(unit), metric.WithDescription(what))
	i.errs = append(i.errs, err)
	return c
}

func (i *instruments) gauge(name, unit, what string) metric.Int64Gauge {
	g, err := i.meter.Int64Gauge(name, metric.WithUnit(unit), metric.WithDescription(what))
	i.errs = append(i.errs, err)
	return g
}

// sizes returns a histogram for numbers of inputs.
func (i *instruments) sizes(name, what string) metric.Int64Histogram {
	h, err := i.meter.Int64Histogram(name, metric.WithUnit("{input}"), metric.WithDescription(what),
		metric.WithExplicitBucketBoundaries(1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024))
	i.errs = append(i.errs, err)
	return h
}

// seconds returns a histogram for times. Its buckets are for stores in memory as well as for those
// that take half a minute.
func (i *instruments) seconds(name, what string) metric.Float64Histogram {
	h, err := i.meter.Float64Histogram(name, metric.WithUnit("s"), metric.WithDescription(what),
		metric.WithExplicitBucketBoundaries(0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30))
	i.errs = append(i.errs, err)
	return h
}

// sum returns an instrument that is read when metrics are collected. Unlike the values of a gauge,
// its values can be added up over processes.
func (i *instruments) sum(name, unit, what string) metric.Int64ObservableUpDownCounter {
	s, err := i.meter.Int64ObservableUpDownCounter(name, metric.WithUnit(unit), metric.WithDescription(what))
	i.errs = append(i.errs, err)
	return s
}

// total returns a counter that is read when metrics are collected.
func (i *instruments) total(name, unit, what string) metric.Int64ObservableCounter {
	c, err := i.meter.Int64ObservableCounter(name, metric.WithUnit(unit), metric.WithDescription(what))
	i.errs = append(i.errs, err)
	return c
}

// oldest returns a gauge for an age, which is read when metrics are collected.
func (i *instruments) oldest(name, what string) metric.Float64ObservableGauge {
	g, err := i.meter.Float64ObservableGauge(name, metric.WithUnit("s"), metric.WithDescription(what))
	i.errs = append(i.errs, err)
	return g
}

func (i *instruments) err() error {
	if err := errors.Join(i.errs...); err != nil {
		return fmt.Errorf("otelferry: %w", err)
	}
	return nil
}
