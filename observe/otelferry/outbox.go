package otelferry

import (
	"errors"

	"github.com/goferry/goferry/outbox"
)

// Outbox applies [Observer], [Gauges], [Lag] and [Sweeps] to an outbox until it is closed:
//
//	wallets, err := outbox.Open(write, table, key, outbox.Options{Instrument: otelferry.Outbox(cfg)})
//
// To tell several outboxes apart, give each a goferry.name in the attributes of cfg. On a table of your own store, the
// lag is reported only if you set [outbox.Parts].Lag.
func Outbox(cfg Config) func(outbox.Parts) (stop func() error, err error) {
	return func(parts outbox.Parts) (func() error, error) {
		observer, err := Observer(cfg)
		parts.Observe(observer)

		var all registrations
		err = errors.Join(err, all.add(Gauges(cfg, parts.Stats)), all.add(numberedSweeps(cfg, parts.Sweeper)))
		if parts.Lag != nil {
			err = errors.Join(err, all.add(Lag(cfg, parts.Lag)))
		}

		if err != nil {
			return nil, errors.Join(err, all.unregister())
		}
		return all.unregister, nil
	}
}
