package otelferry

import (
	"context"

	"go.opentelemetry.io/otel/metric"

	"github.com/goferry/goferry/ferry"
)

// waste counts the work that helps no caller.
type waste struct {
	abandoned, throttled metric.Int64Counter
}

func (i *instruments) waste() waste {
	return waste{
		abandoned: i.counter("goferry.batch.abandoned", "{input}", "Inputs whose callers left while their call was running."),
		throttled: i.counter("goferry.batch.throttled", "{attempt}", "Attempts that a throttled, busy or unavailable store rejected."),
	}
}

// start reports zeros. Without them a rate would miss the first waste, because the series would begin with it.
func (w waste) start(attributes metric.MeasurementOption) {
	w.abandoned.Add(context.Background(), 0, attributes)
	w.throttled.Add(context.Background(), 0, attributes)
}

func (w waste) record(ctx context.Context, b ferry.Batch, attributes metric.MeasurementOption) {
	if b.Abandoned > 0 {
		w.abandoned.Add(ctx, int64(b.Abandoned), attributes)
	}
	if b.Throttled > 0 {
		w.throttled.Add(ctx, int64(b.Throttled), attributes)
	}
}
