package main

import (
	"context"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/postgres"
)

const statementTable = `CREATE TABLE IF NOT EXISTS statement (
	wallet text, entry bigint, line int, event text NOT NULL, cents bigint NOT NULL,
	PRIMARY KEY (wallet, entry, line))`

func writeStatement(_ context.Context, batch *postgres.Batch, entries []goferry.Entry[Event]) error {
	for _, entry := range entries {
		if entry.Deleted {
			batch.Queue("DELETE FROM statement WHERE wallet = $1", entry.Key)
		}

		for i, event := range entry.Events {
			batch.Queue("INSERT INTO statement VALUES ($1, $2, $3, $4, $5)",
				entry.Key, entry.Offset, i, entry.EventNames[i], event.change())
		}
	}

	return nil
}
