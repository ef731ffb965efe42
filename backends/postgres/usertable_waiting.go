package postgres

import (
	"context"
	"encoding/json"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
)

// This file keeps an input from being committed to a table of [OpenTable] before its row. Only the engine can do that,
// because a wrapper hides from the outbox what it is writing to.

// refuseNewWaitingRows fails if the pending record with this body has a waiting row that the record at fence lacks.
//
// A sweeper's progress and the correction of a state also store waiting rows, but only those that were already waiting.
// The commit has the same fence as this check, so the record cannot change between the two.
func (e *tableEngine[Row]) refuseNewWaitingRows(ctx context.Context, key string, fence backends.Fence, body []byte) error {
	stored, err := e.records.readStored(ctx, key)
	if err != nil {
		return err
	}
	if stored.Fence != fence {
		return &backends.Error{Class: backends.ErrConflict}
	}

	// A record that is not pending may keep a copy of rows that wait no longer. A pending body without rows is one that a
	// wrapper has made unreadable.
	waiting := outboxOf(body)
	if !stored.Behind || len(waiting) == 0 || len(missingRows(waiting, outboxOf(stored.Body))) > 0 {
		return &backends.Error{Class: backends.ErrRefused, Err: bundled.ErrWrapped}
	}
	return nil
}

// outboxOf returns the rows in the body of an outbox's record, with only their IDs.
func outboxOf(body []byte) []durable.StoredRow {
	var record struct{ Outbox []struct{ ID string } }
	_ = json.Unmarshal(body, &record) // The outbox reports any damage.

	rows := make([]durable.StoredRow, len(record.Outbox))
	for i, entry := range record.Outbox {
		rows[i].ID = entry.ID
	}
	return rows
}
