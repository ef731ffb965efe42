package otelferry

import (
	"context"
	"reflect"
	"slices"
	"sync"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// Twins are sources, such as two outboxes, that report to one meter with the same attributes. The meter adds up their sums,
// counters and histograms, but of a gauge it keeps only the last value. So a healthy twin would hide the lag of a broken one.
//
// Each twin after the first therefore adds a number to the attributes of its gauges. The other instruments get none, so that
// outboxes which share their attributes on purpose still share most of their series.

// taken has each [series] that a source reports in. It is global, because twins have only their meter in common.
var taken sync.Map

// series identifies the gauges that one source reports together.
type series struct {
	meter      metric.Meter
	gauges     string
	attributes attribute.Distinct
	number     int
}

// takeSeries takes the lowest number with which no other source reports these gauges under the meter and the attributes of c.
// It returns the option that adds the number to a measurement, and the function that frees it.
func (c Config) takeSeries(gauges string) (number metric.MeasurementOption, free func()) {
	attributes := attribute.NewSet(slices.Clone(c.Attributes)...) // NewSet sorts its argument.
	s := series{gauges: gauges, attributes: attributes.Equivalent()}

	// Meters that cannot be compared count as one. A needless number does less harm than a hidden gauge.
	if meter := c.meter(); reflect.ValueOf(meter).Comparable() {
		s.meter = meter
	}

	for s.number = 1; ; s.number++ {
		if _, isTaken := taken.LoadOrStore(s, true); !isTaken {
			return s.option(), sync.OnceFunc(func() { taken.Delete(s) })
		}
	}
}

// option returns the option that adds the number of s to a measurement. The first source has none.
func (s series) option() metric.MeasurementOption {
	if s.number == 1 {
		return metric.WithAttributes()
	}
	return metric.WithAttributes(attribute.Int("goferry.number", s.number))
}

// registerNumbered registers observe for the instruments. observe must add number to its observations of gauges.
func (c Config) registerNumbered(
	gauges string, observe func(ctx context.Context, o metric.Observer, number metric.ObserveOption) error, instruments ...metric.Observable,
) (metric.Registration, error) {
	number, free := c.takeSeries(gauges)

	registration, err := c.meter().RegisterCallback(func(ctx context.Context, o metric.Observer) error {
		return observe(ctx, o, number)
	}, instruments...)
	if registration == nil {
		free()
		return nil, err
	}
	return numberedRegistration{registration, free}, err
}

// numberedRegistration is a registration that frees its series when it ends.
type numberedRegistration struct {
	metric.Registration
	free func()
}

// Unregister implements [metric.Registration].
func (r numberedRegistration) Unregister() error {
	defer r.free()
	return r.Registration.Unregister()
}
