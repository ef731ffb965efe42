package otelferry_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/observe/otelferry"
)

// Not parallel: it replaces the global error handler.
func TestLagDuringAnOutage(t *testing.T) {
	var handled error
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { handled = err }))
	defer otel.SetErrorHandler(otel.ErrorHandlerFunc(func(error) {}))
	tests := []struct{ configured, collection, want time.Duration }{
		{0, time.Hour, 2 * time.Second},
		{time.Minute, time.Hour, time.Minute},
		{0, time.Second, time.Second / 2},
	}
	for _, tt := range tests {
		synctest.Test(t, func(t *testing.T) {
			l := listen()
			l.LagTimeout, handled = tt.configured, nil
			orders, counterErr := l.Meters.Meter("shop").Int64Counter("orders")
			_, err := otelferry.Lag(l.Config, func(ctx context.Context) (backends.Lag, error) {
				<-ctx.Done()
				return backends.Lag{}, errBad
			})
			if err := errors.Join(err, counterErr); err != nil {
				t.Fatal(err)
			}
			orders.Add(t.Context(), 1)
			ctx, cancel := context.WithTimeout(t.Context(), tt.collection)
			defer cancel()
			var all metricdata.ResourceMetrics
			start := time.Now()
			if err := l.reader.Collect(ctx, &all); err != nil || len(all.ScopeMetrics) != 1 || all.ScopeMetrics[0].Scope.Name != "shop" {
				t.Errorf("got %v, %v, want only the application's metrics", all.ScopeMetrics, err)
			}
			if took := time.Since(start); !errors.Is(handled, errBad) || took != tt.want {
				t.Errorf("got %v after %v, want the store's error after %v", handled, took, tt.want)
			}
		})
	}
}
