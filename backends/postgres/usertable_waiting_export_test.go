package postgres

import (
	"context"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
)

// InTwoWrites returns an engine of OpenTable that commits inputs before their rows. It gives tests the records with waiting
// rows that a table inherits from an earlier release, or from a move.
func InTwoWrites[Row any](e durable.Engine) durable.Engine {
	return twoWritesEngine{e, e.(*tableEngine[Row]).records}
}

type twoWritesEngine struct {
	durable.Engine
	records engine
}

func (e twoWritesEngine) Unwrap() any { return e.Engine }

func (e twoWritesEngine) Commit(ctx context.Context, key string, fence backends.Fence, next durable.StoredRecord) (durable.StoredRecord, error) {
	body, err := tagged(next.Body)
	if err != nil {
		return durable.StoredRecord{}, err
	}

	stored, err := e.records.commitStored(ctx, key, fence, durable.StoredRecord{Behind: next.Behind, Body: body})
	stored.Body = next.Body
	return stored, err
}

// WithoutRounds returns an engine of Kind or OpenTable that gives no place in a round, as when a round takes too long.
func WithoutRounds[Row any](e durable.Engine) durable.Engine {
	if table, ok := e.(*tableEngine[Row]); ok {
		return tableWithoutRounds[Row]{table}
	}
	return kindWithoutRounds{e.(engine)}
}

type (
	kindWithoutRounds           struct{ engine }
	tableWithoutRounds[Row any] struct{ *tableEngine[Row] }
)

func (kindWithoutRounds) JoinRound(context.Context, string, []string, bool, time.Duration) bundled.Place[durable.StoredRow] {
	return nil
}

func (tableWithoutRounds[Row]) JoinRound(context.Context, string, []string, bool, time.Duration) bundled.Place[bundled.TypedRow[Row]] {
	return nil
}
