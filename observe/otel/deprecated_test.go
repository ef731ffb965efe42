package otel_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/sdk/metric"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/observe/otel"
	"github.com/goferry/goferry/projected"
)

// Observer and Gauges are covered by the example of 0.1, which make api runs in this module. It
// needs the Prometheus requirements that this test keeps in go.mod.
func TestSweeps(t *testing.T) {
	t.Parallel()
	reader, err := prometheus.New()
	assert.Must(t, err)
	defer reader.Shutdown(t.Context())
	var sweeper projected.Sweeper[string, string]
	assert.Must(t, otel.Sweeps(otel.Config{Meters: metric.NewMeterProvider(metric.WithReader(reader))}, &sweeper))
	sweeper.OnRound(projected.Round{}, nil)

	scrape := httptest.NewRecorder()
	promhttp.Handler().ServeHTTP(scrape, httptest.NewRequest("GET", "/metrics", nil))
	if got, want := scrape.Body.String(), "goferry_sweeper_rounds_total"; !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}
