package otelferry_test

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.opentelemetry.io/otel/attribute"
	exporter "go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/sdk/metric"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/observe/otelferry"
)

// A ferry that reports to Prometheus: OpenTelemetry's exporter reads the metrics from the meter
// provider and serves them.
func Example_prometheus() {
	registry := prometheus.NewRegistry()
	reader, err := exporter.New(exporter.WithRegisterer(registry), exporter.WithoutScopeInfo(), exporter.WithoutTargetInfo())
	if err != nil {
		panic(err)
	}
	cfg := otelferry.Config{
		Meters:     metric.NewMeterProvider(metric.WithReader(reader)),
		Attributes: []attribute.KeyValue{attribute.String("goferry.name", "words")},
	}
	observer, err := otelferry.Observer(cfg)
	if err != nil {
		panic(err)
	}
	lanes := ferry.PerKey(ferry.Config{Observer: observer, Values: ferry.NoValues}, func(word string) byte { return word[0] },
		func(_ context.Context, _ byte, words []string) ([]string, error) { return words, nil })
	if _, err := otelferry.Gauges(cfg, lanes.Stats); err != nil {
		panic(err)
	}
	_, _ = lanes.Submit(context.Background(), "ferry")
	_ = lanes.Close(context.Background())

	scrape := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(scrape, httptest.NewRequest("GET", "/metrics", nil))
	for line := range strings.Lines(scrape.Body.String()) {
		if strings.HasPrefix(line, "goferry_batch_size_") && !strings.Contains(line, "_bucket") || strings.HasPrefix(line, "goferry_queue_size") {
			fmt.Print(line)
		}
	}
	// Output:
	// goferry_batch_size_sum{goferry_name="words"} 1
	// goferry_batch_size_count{goferry_name="words"} 1
	// goferry_queue_size{goferry_name="words"} 0
}
