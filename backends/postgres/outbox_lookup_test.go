package postgres_test

import (
	"context"
	"testing"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

type numberOutbox = *outbox.Outbox[int, string, numberedRow]

// openNumbers opens an outbox on a kind whose name says how it is set up.
func openNumbers(t *testing.T, db *postgres.DB, kind string) numberOutbox {
	var config outbox.Config
	var table outbox.Table[numberedRow] = outbox.OnEngine[numberedRow](db.Kind(kind))

	switch kind {
	case "window":
		config.Window = 10
	case "table":
		table = outbox.OnEngine[numberedRow](tableOfNumbers(db, kind))
	case "wrapped":
		table = struct{ outbox.Table[numberedRow] }{table}
	}
	return outboxtest.Open(t, outbox.New(identity[string], numberRow, config), table, func(string) string { return "k" }, outbox.Options{})
}

// lookUpNumber returns the number of id, or -1 if it is not found.
func lookUpNumber(ctx context.Context, numbers numberOutbox, id string) (int, error) {
	row, found, err := numbers.Lookup(ctx, "k", id)
	if !found {
		return -1, err
	}
	return row.Number, err
}

// Only the primary has the input x when another process looks it up, and then the primary is lost.
func TestAccurateLookup_ReportsNothingThatAFailoverLoses(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), newSynchronousCluster(t)

	type scene struct {
		writer, reader numberOutbox
		lookedUp       <-chan error
	}
	scenes := map[string]*scene{}
	interrupted := c.interrupted()
	for _, kind := range []string{"plain", "window", "table", "wrapped"} {
		s := &scene{writer: openNumbers(t, interrupted, kind), reader: openNumbers(t, c.process("application_name", kind), kind)}
		assert.Must(t, s.reader.Close(ctx)) // Its sweeper could wait for the standby too.

		assert.Value(s.writer.Submit(ctx, "old"))
		assert.Equal(t, assert.Value(lookUpNumber(ctx, s.reader, "old")), 1)
		scenes[kind] = s
	}

	c.standby.Quit()
	for kind, s := range scenes {
		assert.Value(s.writer.Submit(ctx, "x"))
		assert.Equal(t, assert.Value(lookUpNumber(ctx, s.reader, "absent")), -1)
		s.lookedUp = c.startWaiting(kind, func() error { return assert.Err(lookUpNumber(ctx, s.reader, "x")) })
	}

	c.failOver()
	for kind, s := range scenes {
		t.Run(kind, func(t *testing.T) {
			if <-s.lookedUp == nil {
				t.Error("a read of the old primary was confirmed")
			}

			// The writer's cache still has x.
			for id, want := range map[string]int{"old": 1, "x": -1} {
				storetest.Until(t, "an answer of the new primary", func() bool {
					number, err := lookUpNumber(ctx, s.writer, id)
					if err == nil {
						assert.Equal(t, number, want)
					}
					return err == nil
				})
			}
		})
	}
}
