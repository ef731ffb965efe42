package postgres

import (
	"cmp"
	"log/slog"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
)

// This file lets each outbox have the warnings that its own requests cause, although outboxes share a DB.

var (
	_ bundled.Logging = engine{}
	_ bundled.Logging = (*tableEngine[struct{}])(nil)
)

// LoggingTo implements [bundled.Logging].
func (e engine) LoggingTo(log *slog.Logger) durable.Engine {
	e.log = log
	return e
}

// LoggingTo implements [bundled.Logging].
func (e *tableEngine[Row]) LoggingTo(log *slog.Logger) durable.Engine {
	logging := *e
	logging.records.log = log
	return &logging
}

func (e engine) logger() *slog.Logger { return cmp.Or(e.log, slog.Default()) }
