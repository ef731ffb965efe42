package outbox

import (
	"cmp"
	"log/slog"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
)

// This file takes [Options].Logger to the pipeline and to the engine. Both may serve several outboxes, so the logger travels
// in the outbox's own copy of the table, as the settings of [openedCopy] do.

// loggingTo returns a copy of table for which the pipeline and the engine warn through log.
func loggingTo[Row any](table Table[Row], log *slog.Logger) Table[Row] {
	switch table := table.(type) {
	case *Store[Row]:
		if onEngine := table.capabilities.onLoggingEngine; onEngine != nil {
			table = onEngine(log)
		}

		logging := *table
		logging.capabilities = new(*table.capabilities)
		logging.capabilities.log = log
		return &logging

	case *atomicTable[Row]:
		logging := *table
		logging.capabilities.log = log
		return &logging
	}
	return &loggingTable[Row]{table, log}
}

// loggingTable carries the logger for a table that has no capabilities.
type loggingTable[Row any] struct {
	Table[Row]
	log *slog.Logger
}

func (l *loggingTable[Row]) traits() storeTraits { return traitsOf(l.Table) }

// onLoggingEngine returns the capability of that name for a [Store] on engine.
func onLoggingEngine[Row any](engine durable.Engine) func(*slog.Logger) *Store[Row] {
	logging, ok := engine.(bundled.Logging)
	if !ok {
		return nil
	}
	return func(log *slog.Logger) *Store[Row] { return OnEngine[Row](logging.LoggingTo(log)) }
}

// loggerOf returns the logger for the warnings about table.
func loggerOf[Row any](table Table[Row]) *slog.Logger {
	return cmp.Or(capabilitiesOf(table).log, slog.Default())
}
