package otelferry

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/schedule"
)

// Observer returns an observer that reports the batches, retries and refusals of a ferry. To join
// it with other observers, use [ferry.Observers]. The error is that of a meter that refuses an
// instrument.
func Observer(cfg Config) (ferry.Observer, error) {
	i := instruments{meter: cfg.meter()}
	o := &observer{
		Config:   cfg,
		plain:    cfg.with(),
		tracer:   cfg.tracer(),
		size:     i.sizes("goferry.batch.size", "Inputs of each call."),
		wait:     i.seconds("goferry.batch.wait", "How long the first input of each call had been waiting."),
		duration: i.seconds("goferry.batch.duration", "How long each call took."),
		refusals: i.counter("goferry.refusals", "{input}", "Inputs rejected because a queue limit was reached."),
		failed:   i.counter("goferry.batch.failed", "{batch}", "Calls that failed, except through bad inputs or cancellation."),
		overdue:  i.counter("goferry.batch.overdue", "{batch}", "Calls that had not returned when their callers stopped waiting."),
		retries:  i.counter("goferry.retries", "{retry}", "Retries in calls."),
		waste:    i.waste(),
		inputs:   i.inputCounter(cfg),
	}
	if err := i.err(); err != nil {
		return ferry.Observer{}, err
	}
	o.waste.start(o.plain)
	o.inputs.start()
	o.failed.Add(context.Background(), 0, o.plain) // Otherwise a rate would miss the first failures.
	return ferry.Observer{BatchStarted: o.started, BatchEnded: o.ended, Overdue: o.late, Overloaded: o.overloaded}, nil
}

type observer struct {
	Config
	plain          metric.MeasurementOption // The attributes of Config, for measurements without attributes of their own.
	tracer         trace.Tracer
	size           metric.Int64Histogram
	wait, duration metric.Float64Histogram
	refusals       metric.Int64Counter
	retries        metric.Int64Counter
	overdue        metric.Int64Counter
	failed         metric.Int64Counter
	waste          waste
	inputs         inputCounter
}

// call is what the observer keeps for a call of the ferry. The context of that call has it, with
// the observer as the key, because several observers may be joined.
type call struct {
	span    trace.Span
	retries atomic.Int64
}

func (o *observer) started(ctx context.Context, b ferry.Batch) context.Context {
	c := &call{}
	ctx, c.span = o.tracer.Start(ctx, "ferry.batch", trace.WithNewRoot(), trace.WithLinks(callers(ctx)...),
		trace.WithAttributes(o.Attributes...), trace.WithAttributes(
			attribute.Int("goferry.batch.size", b.Size),
			attribute.Int("goferry.batch.weight", b.Weight),
			attribute.Float64("goferry.batch.wait", b.Wait.Seconds()),
			attribute.Int("goferry.lane.count", b.Lanes),
		))
	if o.Keys {
		c.span.SetAttributes(attribute.String("goferry.key", fmt.Sprint(b.Key)))
	}
	o.size.Record(ctx, int64(b.Size), o.plain)
	o.wait.Record(ctx, b.Wait.Seconds(), o.plain)
	ctx = context.WithValue(ctx, o, c)
	return schedule.OnRetry(ctx, func(err error, delay time.Duration) { o.retried(ctx, c, err, delay) })
}

func (o *observer) retried(ctx context.Context, c *call, err error, delay time.Duration) {
	why := o.errorType(err)
	c.retries.Add(1)
	c.span.AddEvent("retry", trace.WithAttributes(why, attribute.Float64("goferry.retry.delay", delay.Seconds())))
	o.retries.Add(ctx, 1, o.with(why))
}

func (o *observer) ended(ctx context.Context, b ferry.Batch, err error) {
	o.waste.record(ctx, b, o.plain)
	o.inputs.record(ctx, b, err)
	if !b.Split && needsOperator(err) {
		o.failed.Add(ctx, 1, o.plain)
	}

	c, ok := ctx.Value(o).(*call)
	if !ok {
		return // A later observer has returned a context that is not derived from that of this one.
	}
	c.span.SetAttributes(attribute.Int64("goferry.batch.retries", c.retries.Load()))
	outcome := o.plain
	if err != nil {
		why := o.errorType(err)
		if b.Split {
			why = attribute.String("error.type", "split") // No caller gets this error, because the parts are sent in calls of their own.
		} else {
			c.span.SetStatus(codes.Error, why.Value.AsString()) // Without the text of the error, which may have data of the user.
		}
		outcome = o.with(why)
		c.span.SetAttributes(why)
	}
	o.duration.Record(ctx, time.Since(b.Start).Seconds(), outcome)
	c.span.End()
}

func (o *observer) late(ferry.Batch) { o.overdue.Add(context.Background(), 1, o.plain) }

func (o *observer) overloaded(_ any, bound ferry.Bound) {
	o.refusals.Add(context.Background(), 1, o.with(attribute.String("goferry.bound", string(bound))))
}

// callers returns a link to each span in which a caller of the batch is, without repetitions.
func callers(ctx context.Context) []trace.Link {
	var links []trace.Link
	type id struct {
		trace.TraceID
		trace.SpanID
	}
	linked := map[id]bool{}
	for _, caller := range ferry.Callers(ctx) {
		span := trace.SpanContextFromContext(caller)
		key := id{span.TraceID(), span.SpanID()}
		if span.IsValid() && !linked[key] {
			linked[key] = true
			links = append(links, trace.Link{SpanContext: span})
		}
	}
	return links
}
