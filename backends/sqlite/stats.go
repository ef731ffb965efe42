package sqlite

import (
	"sync/atomic"

	"github.com/goferry/goferry/backends/durable"
)

// Stats counts what a DB has done since it was opened.
type Stats struct {
	// Operations is the number of writes that were run. Registering or dropping a view, and trimming
	// or deleting a log, count once for each page.
	Operations uint64
	// Transactions is the number of transactions for these writes. Each is one sync of the disk,
	// unless nothing changed in it.
	Transactions uint64
	// Statements is the number of statements in these transactions, without BEGIN and COMMIT.
	Statements uint64
}

// stats holds the live counters behind [Stats].
type stats struct {
	operations   atomic.Uint64
	transactions atomic.Uint64
	statements   atomic.Uint64
}

// Stats returns what the DB has done so far.
func (d *DB) Stats() Stats {
	return Stats{
		Operations:   d.stats.operations.Load(),
		Transactions: d.stats.transactions.Load(),
		Statements:   d.stats.statements.Load(),
	}
}

// Sharing implements [durable.SharingReporter].
func (e engine) Sharing() durable.Sharing {
	stats := e.Stats()
	return durable.Sharing{
		Writes:       stats.Operations,
		Transactions: stats.Transactions,
		KeysApart:    e.stuck.suspects.Len(),
	}
}
