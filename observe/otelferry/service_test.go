package otelferry_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/observe/otelferry"
)

func TestInstrument(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := listen()
		sum := goferry.Define("sum", func(_, n int) ([]int, error) { return []int{n}, nil }, func(sum, n int) int { return sum + n })
		sum.Views = append(sum.Views, goferry.Subscription("mail", func(context.Context, goferry.Entry[int]) error { return errBad }))
		sum.Logger = slog.New(slog.DiscardHandler)
		sum.Instrument = otelferry.Instrument(l.Config)
		sums, err := goferry.Open(t.Context(), goferry.Memory(), sum)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := sums.Submit(t.Context(), "k", "1", 1); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		const pending = "goferry.view.pending{goferry.name=sum,goferry.view=mail}"
		l.want(t, map[string]string{
			"goferry.batch.size{goferry.name=sum}":                       "1 in 1",
			"goferry.queue.size{goferry.name=sum}":                       "0",
			"goferry.sweeper.rounds{goferry.name=sum,goferry.view=mail}": "1",
			pending: "1",
		})
		if err := sums.Close(t.Context()); err != nil {
			t.Error(err)
		}
		l.want(t, map[string]string{pending: ""})
	})
}

func TestDeliveriesLinkToTheirRequest(t *testing.T) {
	t.Parallel()
	for _, propagate := range []bool{false, true} {
		l := listen()
		l.Propagate = propagate
		sum := goferry.Define("sum", func(_, n int) ([]int, error) { return []int{n}, nil }, func(sum, n int) int { return sum + n })
		sum.Messages = func(_ string, n int) []goferry.Message[int, int] { return []goferry.Message[int, int]{{To: "b"}}[:n] }
		sum.Views = append(sum.Views, goferry.Subscription("mail", func(context.Context, goferry.Entry[int]) error { return nil }))
		sum.Instrument = otelferry.Instrument(l.Config)
		sums, err := goferry.Open(t.Context(), goferry.Memory(), sum)
		if err != nil {
			t.Fatal(err)
		}
		ctx, request := l.tracer.Start(t.Context(), "request")
		result, err := sums.Submit(ctx, "a", "1", 1)
		err, linked := errors.Join(err, sums.WaitIdle(ctx), sums.Close(ctx)), 0
		for _, span := range l.spans.Ended() {
			if span.Name() == "goferry.deliver" && len(span.Links()) == 1 && span.Links()[0].SpanContext.SpanID() == request.SpanContext().SpanID() {
				linked++
			}
		}
		if err != nil || (result.Metadata != nil) != propagate || (linked >= 3) != propagate { // The message, and both entries.
			t.Errorf("Propagate %v: got %v, the metadata %v and %d linked spans", propagate, err, result.Metadata, linked)
		}
	}
}
