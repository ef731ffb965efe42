package otelferry

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/embedded"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/projected"
)

// Sweeps reports the visits and rounds of s. It sets the OnVisit and OnRound of s to functions that
// also call the ones that were set before. Functions that are set later replace them. Call Sweeps
// before [projected.Sweeper.Run]. The error is that of a meter that refuses an instrument.
//
// Give each sweeper of a process its own attributes in cfg, or their gauges overwrite each other. [Outbox] and
// [Instrument] need none, because they know when their sweepers end.
func Sweeps[K, ID comparable](cfg Config, s *projected.Sweeper[K, ID]) error {
	_, err := observeSweeps(cfg, s, metric.WithAttributes())
	return err
}

// numberedSweeps is [Sweeps] for a sweeper that may have twins. Unregister the registration when the sweeper has ended.
func numberedSweeps[K, ID comparable](cfg Config, s *projected.Sweeper[K, ID]) (metric.Registration, error) {
	number, free := cfg.takeSeries("sweeper")

	reset, err := observeSweeps(cfg, s, number)
	if err != nil {
		free()
		return nil, err
	}

	// A meter keeps the last value of these gauges for ever, and no twin overwrites it. It must not keep an alert firing.
	return sweepsRegistration{end: sync.OnceFunc(func() {
		reset()
		free()
	})}, nil
}

// sweepsRegistration is the result of numberedSweeps.
type sweepsRegistration struct {
	embedded.Registration
	end func()
}

// Unregister implements [metric.Registration].
func (r sweepsRegistration) Unregister() error {
	r.end()
	return nil
}

// observeSweeps implements [Sweeps], and adds number to the gauges. reset sets those to zero.
func observeSweeps[K, ID comparable](cfg Config, s *projected.Sweeper[K, ID], number metric.RecordOption) (reset func(), _ error) {
	i := instruments{meter: cfg.meter()}
	visits := i.counter("goferry.sweeper.visits", "{visit}", "Attempts to resume a pending key, by result.")
	rounds := i.counter("goferry.sweeper.rounds", "{round}", "Scans of the pending keys.")
	pending := i.gauge("goferry.sweeper.pending", "{key}", "Pending keys in the latest complete scan.")
	backingOff := i.gauge("goferry.sweeper.backing_off", "{key}", "Pending keys in backoff after a failure.")
	stuck := i.gauge("goferry.sweeper.stuck", "{operation}", "Resume attempts and scans that exceed the sweeper's Timeout.")
	oldest := i.gauge("goferry.sweeper.oldest_stuck", "s", "How long the oldest stuck operation has been running.")
	if err := i.err(); err != nil {
		return nil, err
	}
	plain := cfg.with()
	onVisit, onRound := s.OnVisit, s.OnRound
	s.OnVisit = func(key K, left projected.Projection[ID], err error) {
		visits.Add(context.Background(), 1, cfg.with(cfg.result(len(left), err)...))
		if onVisit != nil {
			onVisit(key, left, err)
		}
	}
	s.OnRound = func(round projected.Round, err error) {
		switch {
		case round.Meanwhile:
		case err != nil:
			rounds.Add(context.Background(), 1, cfg.with(cfg.errorType(err)))
		default:
			rounds.Add(context.Background(), 1, plain)
			pending.Record(context.Background(), int64(round.Listed), plain, number)
			backingOff.Record(context.Background(), int64(round.BackingOff), plain, number)
		}
		stuck.Record(context.Background(), int64(len(round.Stuck)), plain, number)
		oldest.Record(context.Background(), age(round.Stuck), plain, number)
		if onRound != nil {
			onRound(round, err)
		}
	}

	return func() {
		for _, gauge := range []metric.Int64Gauge{pending, backingOff, stuck, oldest} {
			gauge.Record(context.Background(), 0, plain, number)
		}
	}, nil
}

// age returns for how many seconds the oldest operation has been stuck.
func age(stuck []projected.Stuck) int64 {
	if len(stuck) == 0 {
		return 0
	}
	return int64(time.Since(stuck[0].Since).Seconds())
}

// result returns the attributes for the result of a visit.
func (c Config) result(left int, err error) []attribute.KeyValue {
	const name = attribute.Key("goferry.sweeper.result")
	switch {
	case failure.IsConflict(err):
		return []attribute.KeyValue{name.String("raced")}
	case errors.Is(err, projected.ErrBehind):
		return []attribute.KeyValue{name.String("pending")}
	case err != nil:
		return []attribute.KeyValue{name.String("failed"), c.errorType(err)}
	case left > 0:
		return []attribute.KeyValue{name.String("pending")}
	}
	return []attribute.KeyValue{name.String("done")}
}
