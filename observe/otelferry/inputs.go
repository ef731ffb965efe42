package otelferry

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
)

// inputCounter counts each input once, as bad or not. The sum of goferry.batch.size would not do as the base of a share,
// because each bad input makes the others of its batch count again.
type inputCounter struct {
	inputs     metric.Int64Counter
	bad, other metric.MeasurementOption
}

func (i *instruments) inputCounter(cfg Config) inputCounter {
	const isBad = attribute.Key("goferry.input.bad")
	return inputCounter{
		inputs: i.counter("goferry.inputs", "{input}", "Inputs whose last call has ended, by whether they were bad."),
		bad:    cfg.with(isBad.Bool(true)),
		other:  cfg.with(isBad.Bool(false)),
	}
}

// start reports zeros, so that a rate includes the first inputs.
func (c inputCounter) start() {
	c.inputs.Add(context.Background(), 0, c.bad)
	c.inputs.Add(context.Background(), 0, c.other)
}

func (c inputCounter) record(ctx context.Context, b ferry.Batch, err error) {
	if b.Split {
		return // The inputs count when their parts end.
	}

	bad := countBad(b.Size, err)
	if bad > 0 {
		c.inputs.Add(ctx, int64(bad), c.bad)
	}
	c.inputs.Add(ctx, int64(b.Size-bad), c.other)
}

// countBad returns how many of a call's inputs err refuses as bad. If it refuses them together, as for a bad key, they all
// count, although their callers are not blamed. Otherwise such a batch would be neither here nor in goferry.batch.failed.
func countBad(inputs int, err error) (bad int) {
	if each, ok := any(err).(ferry.InputErrors); ok { // If it is wrapped, it has failed the whole batch.
		for _, inputErr := range each {
			if blamesInputs(inputErr) {
				bad++
			}
		}
		return bad
	}

	if blamesInputs(err) {
		return inputs
	}
	return 0
}

func blamesInputs(err error) bool { return err != nil && (failure.IsBadInput(err) || isBadRead(err)) }
