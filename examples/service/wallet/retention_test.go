package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	client "github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/sdk/metric"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/observe/otelferry"
)

func TestTheAlertOnRetentionHasItsMetric(t *testing.T) {
	t.Parallel()
	registry := client.NewRegistry()
	exporter, err := prometheus.New(prometheus.WithRegisterer(registry))
	must(t, err)

	wallet := definition()
	wallet.Retention = goferry.Retention{Entries: time.Hour}
	wallet.Instrument = otelferry.Instrument(otelferry.Config{Meters: metric.NewMeterProvider(metric.WithReader(exporter))})
	openWallets(t, goferry.Memory(), wallet)

	scraped := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(scraped, httptest.NewRequest(http.MethodGet, "/metrics", nil))

	rules, err := os.ReadFile("alerts.yml")
	must(t, err)
	name := regexp.MustCompile(`goferry_retention_\w+`).Find(rules)
	if want := "\n" + string(name) + "{goferry_name="; !strings.Contains(scraped.Body.String(), want) {
		t.Errorf("the metrics lack %q", want)
	}
}
