// Package otel is deprecated, and forwards to [otelferry]. The import path of that package is the
// instrumentation scope of all metrics and spans.
//
// Deprecated: Use github.com/goferry/goferry/observe/otelferry.
package otel

import (
	"go.opentelemetry.io/otel/metric"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/observe/otelferry"
	"github.com/goferry/goferry/projected"
)

// Config says where to report to, and what.
//
// Deprecated: Use [otelferry.Config].
type Config = otelferry.Config

// Observer returns an observer that reports the batches of a ferry.
//
// Deprecated: Use [otelferry.Observer].
func Observer(cfg Config) (ferry.Observer, error) { return otelferry.Observer(cfg) }

// Gauges reports the queues and lanes of a ferry.
//
// Deprecated: Use [otelferry.Gauges].
func Gauges[K comparable](cfg Config, stats func() ferry.Stats[K]) (metric.Registration, error) {
	return otelferry.Gauges(cfg, stats)
}

// Sweeps reports the work of a sweeper.
//
// Deprecated: Use [otelferry.Sweeps].
func Sweeps[K, ID comparable](cfg Config, s *projected.Sweeper[K, ID]) error {
	return otelferry.Sweeps(cfg, s)
}
