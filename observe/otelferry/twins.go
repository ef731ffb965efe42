package otelferry

import (
	"context"
	"reflect"
	"slices"
	"sync"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// Twins are sources, such as two outboxes, that report to one meter with the same attributes. The meter adds up their sums,
// counters and histograms, but of a gauge it keeps only the last value. So a healthy twin would hide the lag of a broken one.
//
// Each twin after the first therefore adds a number to the attributes of its gauges. The other instruments get none, so that
// outboxes which share their attributes on purpose still share most of their series.

// taken has the meters on which sources report in each [series]. It is global, because twins have only their meter in common.
var taken = struct {
	sync.Mutex
	meters map[series][]metric.Meter // An element is nil if [Config.identifiedMeter] is.
}{meters: map[series][]metric.Meter{}}

// initialMeter is the global meter before otel.SetMeterProvider. From then on it forwards to a meter that compares unequal.
var initialMeter = otel.Meter(scope)

// series identifies the gauges that one source reports together on a meter.
type series struct {
	gauges     string
	attributes attribute.Distinct
	number     int
}

// identifiedMeter returns the meter of c, or nil if a comparison cannot tell where that reports to. Such a meter counts as a
// twin of every other, because a needless number does less harm than a hidden gauge.
func (c Config) identifiedMeter() metric.Meter {
	meter := c.meter()
	if !reflect.ValueOf(meter).Comparable() || meter == initialMeter {
		return nil
	}
	if meter != c.meter() { // The provider returns a new instance each time.
		return nil
	}
	return meter
}

// takeSeries takes the lowest number with which no other source reports these gauges under the meter and the attributes of c.
// It returns the option that adds the number to a measurement, and the function that frees it.
func (c Config) takeSeries(gauges string) (number metric.MeasurementOption, free func()) {
	attributes := attribute.NewSet(slices.Clone(c.Attributes)...) // NewSet sorts its argument.
	s := series{gauges: gauges, attributes: attributes.Equivalent(), number: 1}

	meter := c.identifiedMeter()
	isTwin := func(other metric.Meter) bool { return meter == nil || other == nil || other == meter }

	taken.Lock()
	defer taken.Unlock()

	for slices.ContainsFunc(taken.meters[s], isTwin) {
		s.number++
	}
	taken.meters[s] = append(taken.meters[s], meter)
	return s.option(), sync.OnceFunc(func() { s.free(meter) })
}

// free leaves s to the next source on meter.
func (s series) free(meter metric.Meter) {
	taken.Lock()
	defer taken.Unlock()

	taken.meters[s] = slices.DeleteFunc(taken.meters[s], func(other metric.Meter) bool { return other == meter })
	if len(taken.meters[s]) == 0 {
		delete(taken.meters, s)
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
