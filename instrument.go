package goferry

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/projected"
)

// Pipeline exposes the parts of a service to [Definition].Instrument.
type Pipeline struct {
	// Name is the name of the definition.
	Name string
	// Observe adds an observer of the lanes. Call it only during Instrument.
	Observe func(ferry.Observer)
	// Trace sets the tracer, which replaces any earlier one. Call it only during Instrument.
	Trace func(Tracer)
	// Stats returns the state of the lanes.
	Stats func() ferry.Stats[string]
	// Lags queries the backlog of each view, by name.
	Lags map[string]func(context.Context) (backends.Lag, error)
	// Sharing returns how well keys share transactions. It covers all services on the database, and is nil
	// unless that is a [durable.SharingReporter].
	Sharing func() durable.Sharing
	// Sweepers do the background work, by view name. Awaited views share one, under their joined
	// names. Set their fields only during Instrument; the service runs them.
	Sweepers map[string]*projected.Sweeper[string, string]

	_ struct{}
}

// openLanes calls Instrument, which may add observers, and then creates the lanes.
func (s *Service[S, C, E]) openLanes(w write[S]) error {
	var opened atomic.Bool
	s.uninstrument = func() error { return nil }
	if s.model.Instrument != nil {
		stop, err := s.model.Instrument(s.pipeline(&opened))
		if err != nil {
			return fmt.Errorf("instrument: %w", err)
		}
		if stop != nil {
			s.uninstrument = sync.OnceValue(stop)
		}
	}
	s.model.Lanes.Observer = ferry.Observers(s.model.Lanes.Observer, logSlowKeys(s.model.Logger))
	s.lanes = ferry.PerKeyWeighed(s.model.Lanes, request.key, s.model.weigher(), w.Provide(s.store).Call)
	opened.Store(true)
	return nil
}

// logSlowKeys logs the key of a batch that took more than a second. It writes one record in ten seconds at
// most, because during an outage every key is slow.
func logSlowKeys(log *slog.Logger) ferry.Observer {
	const slow, pause = time.Second, 10 * time.Second
	write, next := ferry.LogSlow(log, slow).BatchEnded, new(atomic.Int64)
	return ferry.Observer{BatchEnded: func(ctx context.Context, b ferry.Batch, err error) {
		now, due := time.Now(), next.Load()
		if now.Sub(b.Start) > slow && now.UnixNano() >= due && next.CompareAndSwap(due, now.Add(pause).UnixNano()) {
			write(ctx, b, err)
		}
	}}
}

func (s *Service[S, C, E]) pipeline(opened *atomic.Bool) Pipeline {
	p := Pipeline{
		Name:    s.model.name,
		Observe: func(o ferry.Observer) { s.model.Lanes.Observer = ferry.Observers(s.model.Lanes.Observer, o) },
		Trace:   func(t Tracer) { *s.model.decode.tracer = t },
		Stats: func() ferry.Stats[string] {
			if !opened.Load() {
				return ferry.Stats[string]{}
			}
			return s.lanes.Stats()
		},
		Lags:     map[string]func(context.Context) (backends.Lag, error){},
		Sweepers: map[string]*projected.Sweeper[string, string]{},
	}
	if reporter, ok := durable.As[durable.SharingReporter](s.engine); ok {
		p.Sharing = reporter.Sharing
	}
	for _, view := range s.views {
		p.Lags[view.Name] = s.lagOf(view)
	}
	for _, sw := range s.sweepers {
		p.Sweepers[sw.view] = sw.Sweeper
	}
	return p
}
