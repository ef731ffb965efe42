package otelferry_test

import (
	"context"
	"log/slog"
	"os"
	"os/exec"
	"testing"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/observe/otelferry"
	"github.com/goferry/goferry/outbox"
)

func TestASecondOutboxHidesNoGaugeOfTheFirst(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := listen()
		broken := assert.Value(openOutbox(l.Config, rowlessTable{outbox.InMemory[string]()}))
		healthy := assert.Value(openOutbox(l.Config, outbox.InMemory[string]()))

		later := time.After(90 * time.Second)
		assert.NoError(t, assert.Err(broken.Submit(t.Context(), "a")))
		assert.NoError(t, assert.Err(healthy.Submit(t.Context(), "b")))
		<-later

		l.wantInputs(t, 0, 2)
		l.want(t, map[string]string{
			"goferry.view.lag": "90", "goferry.view.lag{goferry.number=2}": "0",
			"goferry.sweeper.pending": "1", "goferry.sweeper.pending{goferry.number=2}": "0",
			"goferry.view.pending": "1", "goferry.view.pending{goferry.number=2}": "",
		})
		assert.Must(t, broken.Close(t.Context()))
		assert.Must(t, healthy.Close(t.Context()))
	})
}

// A reload opens the new outbox before it closes the old one.
func TestAClosedOutboxLeavesItsSeriesToTheNext(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := listen()
		first := assert.Value(openOutbox(l.Config, rowlessTable{outbox.InMemory[string]()}))
		assert.NoError(t, assert.Err(first.Submit(t.Context(), "a")))
		time.Sleep(90 * time.Second)

		second := assert.Value(openOutbox(l.Config, outbox.InMemory[string]()))
		assert.Must(t, first.Close(t.Context()))
		l.want(t, map[string]string{"goferry.view.lag": "", "goferry.view.lag{goferry.number=2}": "0", "goferry.sweeper.pending": "0"})

		third := assert.Value(openOutbox(l.Config, outbox.InMemory[string]()))
		assert.Must(t, second.Close(t.Context()))
		time.Sleep(90 * time.Second)
		l.want(t, map[string]string{
			"goferry.view.lag": "0", "goferry.view.lag{goferry.number=2}": "", "goferry.sweeper.pending{goferry.number=3}": "",
		})
		assert.Must(t, third.Close(t.Context()))
	})
}

func TestServicesWithOneNameHideNoGauge(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := listen()
		sum := goferry.Define("sum", func(_, n int) ([]int, error) { return []int{n}, nil }, func(sum, n int) int { return sum + n })
		sum.Views = append(sum.Views, goferry.Subscription("mail", func(context.Context, goferry.Entry[int]) error { return errBad }))
		sum.Logger = slog.New(slog.DiscardHandler)
		sum.Instrument = otelferry.Instrument(l.Config)

		behind := assert.Value(goferry.Open(t.Context(), goferry.Memory(), sum))
		idle := assert.Value(goferry.Open(t.Context(), goferry.Memory(), sum))
		assert.NoError(t, assert.Err(behind.Submit(t.Context(), "k", "1", 1)))
		time.Sleep(90 * time.Second)

		const first, second = "{goferry.name=sum,goferry.view=mail}", "{goferry.name=sum,goferry.number=2,goferry.view=mail}"
		l.want(t, map[string]string{
			"goferry.view.lag" + first: "90", "goferry.view.lag" + second: "0",
			"goferry.sweeper.pending" + first: "1", "goferry.sweeper.pending" + second: "0",
		})
		assert.Must(t, behind.Close(t.Context()))
		assert.Must(t, idle.Close(t.Context()))
	})
}

// reportAges registers the gauges of a ferry and of a view, whose ages are all the same.
func reportAges(t *testing.T, cfg otelferry.Config, seconds int) {
	age := time.Duration(seconds) * time.Second
	stats := func() ferry.Stats[string] { return ferry.Stats[string]{OldestCall: age, OldestWait: age} }
	lag := func(context.Context) (backends.Lag, error) { return backends.Lag{Age: age}, nil }

	for _, r := range []metric.Registration{assert.Value(otelferry.Gauges(cfg, stats)), assert.Value(otelferry.Lag(cfg, lag))} {
		t.Cleanup(func() { assert.NoError(t, r.Unregister()) })
	}
}

func TestOnlyEqualAttributesOnOneMeterAreNumbered(t *testing.T) {
	t.Parallel()
	l, other := listen(), listen()
	named := l.Config
	named.Attributes = []attribute.KeyValue{attribute.String("goferry.name", "b")}

	reportAges(t, other.Config, 9)
	reportAges(t, l.Config, 1)
	reportAges(t, named, 2)
	reportAges(t, l.Config, 3)

	for _, name := range []string{"goferry.batch.oldest", "goferry.queue.oldest_wait", "goferry.view.lag"} {
		l.want(t, map[string]string{name: "1", name + "{goferry.name=b}": "2", name + "{goferry.number=2}": "3"})
	}
}

// uncomparableMeters gives out meters that make == panic.
type uncomparableMeters struct{ metric.MeterProvider }

func (p uncomparableMeters) Meter(name string, options ...metric.MeterOption) metric.Meter {
	return struct {
		metric.Meter
		_ []int
	}{Meter: p.MeterProvider.Meter(name, options...)}
}

// freshMeters gives out a new meter each time.
type freshMeters struct{ metric.MeterProvider }

func (p freshMeters) Meter(name string, options ...metric.MeterOption) metric.Meter {
	return &struct{ metric.Meter }{p.MeterProvider.Meter(name, options...)}
}

// wantTwins reports through first and then through what second returns. The attribute keeps meters that count as twins of all
// others from numbering the gauges of other tests.
func wantTwins(t *testing.T, l *listener, first metric.MeterProvider, second func() metric.MeterProvider) {
	name := []attribute.KeyValue{attribute.String("goferry.name", t.Name())}
	reportAges(t, otelferry.Config{Meters: first, Attributes: name}, 1)
	reportAges(t, otelferry.Config{Meters: second(), Attributes: name}, 2)

	lag := "goferry.view.lag{goferry.name=" + t.Name()
	l.want(t, map[string]string{lag + "}": "1", lag + ",goferry.number=2}": "2"})
}

func TestMetersNeedNotBeComparable(t *testing.T) {
	t.Parallel()
	l := listen()
	meters := uncomparableMeters{l.Meters}
	wantTwins(t, l, meters, func() metric.MeterProvider { return meters })
}

func TestAProviderNeedNotRepeatItsMeter(t *testing.T) {
	t.Parallel()
	l := listen()
	meters := freshMeters{l.Meters}
	wantTwins(t, l, meters, func() metric.MeterProvider { return meters })
}

// Only the first otel.SetMeterProvider of a process redirects the earlier meters, so the test needs a process of its own.
func TestATwinFromBeforeTheGlobalProviderIsNotHidden(t *testing.T) {
	t.Parallel()
	const inChild = "OTELFERRY_TEST_CHILD"

	if os.Getenv(inChild) == "" {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), inChild+"=1")
		if output, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, output)
		}
		return
	}

	l := listen()
	wantTwins(t, l, nil, func() metric.MeterProvider {
		otel.SetMeterProvider(l.Meters)
		return nil
	})
}
