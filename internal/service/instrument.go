package service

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

// Pipeline is goferry.Pipeline.
type Pipeline struct {
	Name     string
	Observe  func(ferry.Observer)
	Trace    func(Tracer)
	Stats    func() ferry.Stats[string]
	Commands func() (accepted, rejected, duplicate uint64)
	Lags     map[string]func(context.Context) (backends.Lag, error)
	Sharing  func() durable.Sharing
	Sweepers map[string]*projected.Sweeper[string, string]
}

// openLanes calls Instrument, which may add observers, and then creates the lanes.
func (s *Service) openLanes(w write) error {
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
	s.lanes = ferry.PerKeyWeighed(s.model.Lanes, request.key, s.model.weigher(), w.Provide(s.Store).Call)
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

func (s *Service) pipeline(opened *atomic.Bool) Pipeline {
	p := Pipeline{
		Name:    s.model.Name,
		Observe: func(o ferry.Observer) { s.model.Lanes.Observer = ferry.Observers(s.model.Lanes.Observer, o) },
		Trace:   func(t Tracer) { s.model.tracer = t },
		Stats: func() ferry.Stats[string] {
			if !opened.Load() {
				return ferry.Stats[string]{}
			}
			return s.lanes.Stats()
		},
		Commands: s.answers.totals,
		Lags:     map[string]func(context.Context) (backends.Lag, error){},
		Sweepers: map[string]*projected.Sweeper[string, string]{},
	}
	if reporter, ok := durable.As[durable.SharingReporter](s.Engine); ok {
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
