package postgres

import (
	"context"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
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
