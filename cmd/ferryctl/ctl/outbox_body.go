package ctl

import (
	"bytes"
	"encoding/json"

	"github.com/goferry/goferry/backends/durable"
)

// outboxBody is the body of a record of package outbox, as docs/dev/formats.md gives it.
type outboxBody struct {
	Outbox []struct {
		ID  string          `json:"id"`
		Row json.RawMessage `json:"row"`
	} `json:"outbox"`
	Version int64           `json:"version"`
	State   json.RawMessage `json:"state"`
	Window  struct {
		IDs     []string          `json:"ids"`
		Outputs []json.RawMessage `json:"outputs"`
	} `json:"window"`
	Order json.RawMessage `json:"order"`
}

// parseOutboxBody reports whether a compact JSON value has that format. Nothing else tells which package wrote a
// record, so it is strict: a field of another program's body must not go unprinted.
func parseOutboxBody(value []byte) (body outboxBody, ok bool) {
	if !bytes.HasPrefix(value, []byte(`{"outbox":`)) && !bytes.HasPrefix(value, []byte(`{"version":`)) {
		return body, false
	}

	decoder := json.NewDecoder(bytes.NewReader(value))
	decoder.DisallowUnknownFields()
	if decoder.Decode(&body) != nil {
		return body, false
	}
	// A key that has only had rejections has no state.
	return body, body.Version > 0 && (body.State != nil || body.Order != nil) && len(body.Window.IDs) == len(body.Window.Outputs)
}

func (b outboxBody) outboxRows() []durable.StoredRow {
	rows := make([]durable.StoredRow, len(b.Outbox))
	for i, entry := range b.Outbox {
		rows[i] = durable.StoredRow{ID: entry.ID, Body: entry.Row}
	}
	return rows
}

func (b outboxBody) windowRows() []durable.StoredRow {
	rows := make([]durable.StoredRow, len(b.Window.IDs))
	for i, id := range b.Window.IDs {
		rows[i] = durable.StoredRow{ID: id, Body: b.Window.Outputs[i]}
	}
	return rows
}
