package postgres

import (
	"cmp"
	"log/slog"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/stable/hint"
)

// This file lets each outbox have the warnings that its own requests cause, although outboxes share a DB.

var (
	_ hint.Logging[durable.Engine] = engine{}
	_ hint.Logging[durable.Engine] = (*tableEngine[struct{}])(nil)
)

// LoggingTo implements [hint.Logging].
func (e engine) LoggingTo(log *slog.Logger) durable.Engine {
	e.log = log
	return e
}

// LoggingTo implements [hint.Logging].
func (e *tableEngine[Row]) LoggingTo(log *slog.Logger) durable.Engine {
	logging := *e
	logging.records.log = log
	return &logging
}

func (e engine) logger() *slog.Logger { return cmp.Or(e.log, slog.Default()) }
