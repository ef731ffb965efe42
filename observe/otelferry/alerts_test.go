package otelferry_test

import (
	"net/http/httptest"
	"os"
	"regexp"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	exporter "go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/sdk/metric"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/observe/otelferry"
)

// The tests of examples/production check the same rules against an outbox.
func TestAPipelineByHandExportsWhatTheAlertsName(t *testing.T) {
	rules := string(assert.Value(os.ReadFile("../../examples/production/alerts.yml")))
	names := regexp.MustCompile(`goferry_\w+(="[^"]*")?`).FindAllString(rules, -1)
	if len(names) == 0 {
		t.Fatal("the rules name no metric")
	}

	assert.InBubble(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		reader := assert.Value(exporter.New(exporter.WithRegisterer(registry)))

		lanes, stop, err := startMonitored(otelferry.Config{Meters: metric.NewMeterProvider(metric.WithReader(reader))})
		assert.Must(t, err)
		defer stop()

		// The histograms appear with the first batch, and the metrics of the sweeper with its first scan.
		assert.Must(t, assert.Err(lanes.Submit(t.Context(), payment{ID: "1", Account: "ann", Cents: 1})))
		synctest.Wait()

		scrape := httptest.NewRecorder()
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(scrape, httptest.NewRequest("GET", "/metrics", nil))

		for _, name := range names {
			if !regexp.MustCompile(`[\n{,]` + name + `[{=,}]`).MatchString(scrape.Body.String()) {
				t.Errorf("%s is not among the metrics", name)
			}
		}
	})
}
