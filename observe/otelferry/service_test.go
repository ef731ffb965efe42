package otelferry_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/observe/otelferry"
)

func TestInstrument(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, log := listen(), new(strings.Builder)
		sum := goferry.Define("sum", func(_, n int) ([]int, error) { time.Sleep(time.Duration(n-1) * time.Second); return []int{n}, nil }, func(sum, n int) int { return sum + n })
		sum.Views = append(sum.Views, goferry.Subscription("mail", func(context.Context, goferry.Entry[int]) error { return errBad }))
		sum.Logger = slog.New(slog.NewTextHandler(log, nil))
		sum.Instrument = otelferry.Instrument(l.Config)
		sums, err := goferry.Open(t.Context(), reporting{memengine.New()}, sum)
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
			"goferry.store.writes{goferry.name=sum}":                     "12", "goferry.store.transactions{goferry.name=sum}": "3", "goferry.store.keys_apart{goferry.name=sum}": "2",
			pending: "1",
		})
		for key, n := range []int{3, 3, 10} { // All are slow, and the second ends soon after the first.
			_, err := sums.Submit(t.Context(), fmt.Sprint(key), "1", n)
			assert.NoError(t, err)
		}
		if err := sums.Close(t.Context()); err != nil {
			t.Error(err)
		}
		l.want(t, map[string]string{pending: ""})
		assert.Equal(t, fmt.Sprint(regexp.MustCompile(`slow" service=sum key=.`).FindAllString(log.String(), -1)), `[slow" service=sum key=0 slow" service=sum key=2]`)
	})
}

// Law NoWorkIsAbandonedSilently.
func TestTheWorkOfARemovedRouteIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, db := listen(), goferry.Memory()
		removed := goferry.Define("sum", func(_, n int) ([]int, error) { return []int{n}, nil }, func(sum, n int) int { return sum + n })
		removed.Logger = slog.New(slog.DiscardHandler)

		paying := removed
		paying.Views = append(paying.Views, goferry.Route("pay", "bank", func(goferry.Entry[int]) []goferry.Send[int, int] {
			return []goferry.Send[int, int]{{To: "payee", Command: 1}}
		}))
		sums, err := goferry.Open(t.Context(), db, paying)
		assert.Must(t, err)
		assert.NoError(t, assert.Err(sums.Submit(t.Context(), "k", "1", 1)))
		assert.NoError(t, sums.Close(t.Context()))

		removed.Instrument = otelferry.Instrument(l.Config)
		sums, err = goferry.Open(t.Context(), db, removed)
		assert.Must(t, err)

		const pending = "goferry.view.pending{goferry.name=sum,goferry.view=goferry:route:pay}"
		l.want(t, map[string]string{pending: "1"})

		assert.NoError(t, sums.Close(t.Context()))
		l.want(t, map[string]string{pending: ""})
	})
}

// reporting is a database whose engine reports on sharing.
type reporting struct{ durable.LogEngine }

func (r reporting) Kind(string) durable.Kind { return durable.LogsOnly(r) }
func (reporting) Sharing() durable.Sharing {
	return durable.Sharing{Writes: 12, Transactions: 3, KeysApart: 2}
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
