package outbox

import (
	"cmp"
	"log/slog"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
)

// A pipeline and a table may each serve several outboxes. So what belongs to one outbox, which is its cache and its
// [Options].Logger, travels in a copy of the table, which every function of the pipeline gets.

// openCacheBytes is the default of [Config].CacheBytes for a [Store] under [Open].
const openCacheBytes = 16 << 20

// openedCopy returns the table of one [Outbox]. If log is not nil, the pipeline and the engine warn through it.
func openedCopy[Row any](table Table[Row], log *slog.Logger) Table[Row] {
	switch table := table.(type) {
	case *Store[Row]:
		opened := copyOfStore(table, log)
		opened.capabilities.open(log)
		opened.capabilities.cacheBytes = openCacheBytes
		return opened

	case *atomicTable[Row]: // It gets no cache by default: only its author knows whether its tokens and its routing allow one.
		opened := *table
		opened.capabilities.open(log)
		return &opened
	}

	if log == nil {
		return table
	}
	return &loggingTable[Row]{table, log}
}

// copyOfStore returns a Store for the same data, with capabilities of its own.
func copyOfStore[Row any](store *Store[Row], log *slog.Logger) *Store[Row] {
	if onEngine := store.capabilities.onLoggingEngine; onEngine != nil && log != nil {
		return onEngine(log)
	}

	copied := *store
	copied.capabilities = new(*store.capabilities)
	return &copied
}

// open gives c the logger of an outbox, and an empty cache if it has one at all.
func (c *capabilities[Row]) open(log *slog.Logger) {
	c.log = log
	if c.cache != nil {
		c.cache = new(recordCache)
	}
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
