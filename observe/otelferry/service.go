package otelferry

import (
	"errors"
	"slices"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/goferry/goferry"
)

// Instrument applies [Observer], [Gauges], [Lag] and [Sweeps] to a service until it is closed:
//
//	wallet.Instrument = otelferry.Instrument(otelferry.Config{})
//
// It adds the attribute goferry.name, and goferry.view to the metrics of views and sweepers.
func Instrument(cfg Config) func(goferry.Pipeline) (stop func() error, err error) {
	return func(p goferry.Pipeline) (func() error, error) {
		cfg := cfg.labelled("goferry.name", p.Name)
		observer, err := Observer(cfg)
		p.Observe(observer)
		var all registrations
		err = errors.Join(err, all.add(Gauges(cfg, p.Stats)))
		for view, lag := range p.Lags {
			err = errors.Join(err, all.add(Lag(cfg.labelled("goferry.view", view), lag)))
		}
		for view, sweeper := range p.Sweepers {
			err = errors.Join(err, Sweeps(cfg.labelled("goferry.view", view), sweeper))
		}
		if err != nil {
			return nil, errors.Join(err, all.unregister())
		}
		return all.unregister, nil
	}
}

// labelled returns c with one more attribute, which the user's own override.
func (c Config) labelled(key, value string) Config {
	c.Attributes = slices.Clip(append([]attribute.KeyValue{attribute.String(key, value)}, c.Attributes...))
	return c
}

type registrations []metric.Registration

func (r *registrations) add(registration metric.Registration, err error) error {
	if registration != nil {
		*r = append(*r, registration)
	}
	return err
}

func (r *registrations) unregister() (err error) {
	for _, registration := range *r {
		err = errors.Join(err, registration.Unregister())
	}
	return err
}
