// Package ordertest checks that a batch keeps its order through faults (law OrderAfterALostReply).
//
// One caller submits or imports a batch whose inputs depend on their order. A [world] disturbs its requests, and may let a rival or a
// sweeper act between them. Afterwards an oracle, which knows nothing of retries, searches for a serial execution with the same
// answers, state and rows. A [search] plays every small history of a [profile], or seeded ones.
//
// The tests of this package use stores in memory. [Outboxes] and [Logs] are for the tests of the bundled stores.
package ordertest

import (
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

// lostReply has every batch of two or three inputs in which a rejection precedes a change, and loses the reply to its commit.
var lostReply = profile{name: "a lost reply", firstFaults: []fault{loseReply}}

// anImport has outages that last longer than a call retries, and restarts.
var anImport = profile{name: "an import", lanes: submitInOrder, imports: true, noRetry: true, faults: 3, restarts: 2}

// Outboxes loses the replies to commits on an empty engine, in each of the ways in which an outbox can commit. It also imports
// through outages and restarts, beside a rival.
func Outboxes(t *testing.T, engine durable.Engine) {
	t.Helper()

	store := outbox.OnEngine[Line](engine)
	type way struct {
		store  *outbox.Store[Line]
		config outbox.Config
	}
	ways := map[string]way{
		"defaults":     {store, outbox.Config{}},
		"cache":        {store, outbox.Config{CacheBytes: 1 << 20}},
		"small window": {store, outbox.Config{Window: 1}},
	}
	if _, inOneWrite := engine.(bundled.RowCommitter[durable.StoredRow]); inOneWrite {
		ways["two writes"] = way{outbox.OnEngine[Line](outboxtest.InTwoWrites(engine)), outbox.Config{}}
	}

	for name, way := range ways {
		target := outboxOn(name, way.store, way.config)
		requireSerial(t, search(target, lostReply, rules{lock, full}))

		if way.config.Window == 0 { // A small one forgets the lines of an earlier batch.
			imports := anImport
			imports.samples, imports.rivalInputs = 12, 1
			requireSerial(t, search(target, imports, rules{lock, full}))
		}
	}
}

// Logs loses the replies to commits on an empty engine of logs.
func Logs(t *testing.T, engine durable.LogEngine) {
	t.Helper()

	store := durable.NewLog[string, int, string, string](engine)
	if err := store.Register(t.Context(), viewName); err != nil {
		t.Fatal(err)
	}
	requireSerial(t, search(logOn(store), lostReply, rules{lock, full}))
}

// requireSerial fails t unless there are histories, and each is serial.
func requireSerial(t *testing.T, found tally) {
	t.Helper()

	if found.histories() == 0 || found.count[serial] < found.histories() {
		t.Errorf("want only serial histories, got %v", found)
	}
}
