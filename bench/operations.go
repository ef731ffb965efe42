package main

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"time"

	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/peer"
	"github.com/goferry/goferry/bench/internal/program"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/observe/otelferry"
)

// operation is too short to be timed once.
type operation struct {
	name string
	do   func()
}

// timing has the means of many operations.
type timing struct{ ns, threadNS, allocs float64 }

func elapsed(t timing) float64  { return t.ns }
func onThread(t timing) float64 { return t.threadNS }
func allocsOf(t timing) float64 { return t.allocs }

// timed repeats an operation for about d.
func (o operation) timed(d time.Duration) timing {
	o.do()
	for n := 1; ; {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		begun, cpu := time.Now(), program.ThreadCPU()
		for range n {
			o.do()
		}
		took, used := time.Since(begun), program.ThreadCPU()-cpu
		runtime.ReadMemStats(&after)
		if took >= d/2 {
			each := float64(n)
			return timing{float64(took) / each, float64(used) / each, float64(after.Mallocs-before.Mallocs) / each}
		}
		n = max(2*n, int(float64(n)*min(100, float64(d)/float64(took+1))))
	}
}

// timeAll measures operations in turns, which are more and shorter than in other sections.
func timeAll(all []operation, s scale) [][]timing {
	got, _ := load.Turns(5*s.rounds, len(all), func(i int) (timing, error) { return all[i].timed(s.window.Measure / 10), nil })
	return got
}

const operationsText = `One caller's Submit to a no-op store. A channel round trip is the lower bound for handing work to another goroutine. Spans are created
but not exported.
`

func operations(r *results, s scale) error {
	r.Text(operationsText)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	there, back := make(chan int), make(chan int)
	defer close(there)
	go func() {
		for v := range there {
			back <- v
		}
	}()
	all := []operation{{"round trip over two channels", func() { there <- 1; <-back }}}
	for _, p := range peer.All {
		carrier := p.Open((&load.Store{}).Call, 0)
		defer carrier.Close()
		all = append(all, submit(p.Name, func() error { _, err := carrier.Submit(ctx, peer.Entry{Key: "k"}); return err }))
	}
	watched, err := observers()
	if err != nil {
		return err
	}
	for _, o := range watched {
		f := ferry.PerKey(ferry.Config{Observer: o.Observer}, func(key string) string { return key },
			func(_ context.Context, _ string, batch []string) ([]string, error) { return batch, nil })
		defer func() { _ = f.Close(ctx) }()
		all = append(all, submit("goferry, "+o.name, func() error { _, err := f.Submit(ctx, "k"); return err }))
	}
	var rows [][]string
	for i, times := range timeAll(all, s) {
		rows = append(rows, []string{all[i].name, report.Duration(time.Duration(load.Median(times, elapsed))), report.Number(load.Median(times, allocsOf))})
	}
	r.Table("", []string{"", "time", "allocs"}, rows)
	return nil
}

func submit(name string, do func() error) operation {
	return operation{name, func() {
		if err := do(); err != nil {
			panic(err) // It cannot fail.
		}
	}}
}

type observer struct {
	name string
	ferry.Observer
}

// observers returns the observers that a service may use.
func observers() ([]observer, error) {
	all := []observer{{"no observer", ferry.Observer{}}, {"log/slog", ferry.LogObserver(slog.New(slog.DiscardHandler))}}
	meters := sdkmetric.NewMeterProvider(sdkmetric.WithReader(sdkmetric.NewManualReader()))
	for _, share := range []float64{0.01, 1} {
		o, err := otelferry.Observer(otelferry.Config{Meters: meters, Tracers: sdktrace.NewTracerProvider(sdktrace.WithSampler(sdktrace.TraceIDRatioBased(share)))})
		if err != nil {
			return nil, err
		}
		all = append(all, observer{fmt.Sprintf("OpenTelemetry with %v %% of the spans", 100*share), o})
	}
	return all, nil
}
