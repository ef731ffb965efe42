package postgres_test

import (
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

// commitPath is one way in which a batch of an outbox reaches its table.
type commitPath struct {
	config    outbox.Config
	noRound   bool // The batch gets no place in a round, as on a small pool.
	twoWrites bool // Its rows wait in the record, as those do that a typed table inherits.
}

var (
	inRound      = commitPath{}
	withoutRound = commitPath{noRound: true}
	fromCache    = commitPath{config: outboxtest.Cached}
	withWindow   = commitPath{config: outbox.Config{Window: 100}}
	inTwoWrites  = commitPath{twoWrites: true}
)

// commitPaths has the ways of one write, each of which has statements of its own.
var commitPaths = []commitPath{inRound, withoutRound, fromCache}

// judgingPaths has each way in which an input reaches the table that judges its row.
var judgingPaths = map[string]commitPath{"round": inRound, "no round": withoutRound, "cache": fromCache, "window": withWindow}

// valuePaths are the ways of a row into its table. In two writes, it passes through JSON.
var valuePaths = map[string]commitPath{"round": inRound, "no round": withoutRound, "two writes": inTwoWrites}

// pathStores gives the store of one engine for each [commitPath].
type pathStores[Row any] struct {
	engine durable.Engine
	direct *outbox.Store[Row] // It keeps the cache.
}

func storesOf[Row any](engine durable.Engine) pathStores[Row] {
	return pathStores[Row]{engine, outbox.OnEngine[Row](engine)}
}

func (s pathStores[Row]) on(path commitPath) *outbox.Store[Row] {
	switch {
	case path.noRound:
		return outbox.OnEngine[Row](postgres.WithoutRounds[Row](s.engine))
	case path.twoWrites:
		return outbox.OnEngine[Row](postgres.InTwoWrites[Row](s.engine))
	}
	return s.direct
}
