package admin

import (
	"context"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/retention"
)

// Retention describes the passes of retention of one service.
type Retention struct {
	Service string
	// Lag is how long ago the pass after the last complete one was due. LagKnown is false if the progress was stored by
	// release 0.8 or an earlier one.
	Lag      time.Duration
	LagKnown bool
	// Age is how long ago the last complete pass began or, if there is none, the first pass.
	Age time.Duration
	// Skipped is the number of keys that the last complete pass has skipped.
	Skipped int
}

// Retentions describes every service that has stored its progress in engine, which is the namespace of retention.
func Retentions(ctx context.Context, engine durable.LogEngine) (all []Retention, err error) {
	now := time.Now()
	if clock, ok := durable.As[durable.Clock](engine); ok {
		if now, err = clock.Now(ctx); err != nil {
			return nil, err
		}
	}

	store := durable.NewLogWith(engine, envelope.Codecs())
	for service, err := range store.Keys(ctx) {
		if err != nil {
			return nil, err
		}

		s, err := retention.ReadStatus(ctx, store, service, now)
		if err != nil {
			return nil, err
		}
		all = append(all, Retention{Service: service, Lag: s.Lag, LagKnown: s.LagKnown, Age: s.Age, Skipped: s.Skipped})
	}
	return all, nil
}
