package ctl

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"unicode/utf8"

	"github.com/goferry/goferry/backends/durable"
)

// showRecordJSON is what show -json prints for a record.
type showRecordJSON struct {
	Kind    string `json:"kind"`
	Pending bool   `json:"pending"`
	Parked  bool   `json:"parked"`

	// A record of package outbox has these four in place of Body.
	Version int64           `json:"version,omitempty"`
	State   json.RawMessage `json:"state,omitempty"`
	Waiting rowsJSON        `json:"waiting,omitzero"`
	Window  rowsJSON        `json:"window,omitzero"`
	Order   json.RawMessage `json:"order,omitempty"`

	Body  *payloadJSON `json:"body,omitempty"`
	View  *payloadJSON `json:"view,omitempty"`
	Table rowsJSON     `json:"table,omitzero"`

	RowsInTable userTable `json:"rowsInTable,omitempty"`
}

type rowsJSON struct {
	Rows []rowJSON `json:"rows"`
	More int       `json:"more"` // So many are not in Rows, because of -limit.
}

type rowJSON struct {
	ID string `json:"id"`
	*payloadJSON
}

// payloadJSON is a stored value. It has Data if that is JSON, and otherwise Bytes: a pipeline may use any codec.
type payloadJSON struct {
	Data  json.RawMessage `json:"data,omitempty"`
	Bytes []byte          `json:"base64,omitempty"`
}

func payloadOf(stored []byte) *payloadJSON {
	var oneLine bytes.Buffer
	if !utf8.Valid(stored) || json.Compact(&oneLine, stored) != nil {
		return &payloadJSON{Bytes: stored}
	}
	return &payloadJSON{Data: oneLine.Bytes()}
}

func (p *payloadJSON) String() string {
	if p.Data == nil {
		return "bytes " + strconv.Quote(string(p.Bytes))
	}
	return string(p.Data)
}

// showRecord is show for a key that has no log.
func showRecord(ctx context.Context, s *session) error {
	kinds, err := s.kindsWithRecord(ctx, s.args[0])
	switch {
	case err != nil:
		return err
	case len(kinds) == 0 && s.hasOnlyRecords(ctx):
		return s.notFound("record")
	case len(kinds) == 0:
		return s.notFound("log")
	case len(kinds) > 1:
		return usagef("several kinds have a record %s: choose one of %s with -kind", quoteKey(s.args[0]), quotedList(kinds))
	}

	out, err := s.readRecord(ctx, kinds[0])
	if err != nil {
		return err
	}
	return s.print(out, out.text)
}

// readRecord reads the record before its rows, so that it cannot miss a row that moves to the table meanwhile.
func (s *session) readRecord(ctx context.Context, kind string) (*showRecordJSON, error) {
	engine, key, limit := s.Store.Kind(kind), s.args[0], s.Int("limit")

	record, err := readAnyRecord(ctx, engine, key)
	if err != nil {
		return nil, err
	}
	if record.Fence == 0 { // It has just been deleted.
		return nil, s.notFound("record")
	}
	view, err := engine.View(ctx, key)
	if err != nil {
		return nil, err
	}

	out := &showRecordJSON{Kind: kind, Pending: record.Behind, Parked: record.Parked, RowsInTable: userTableOf(engine)}
	if out.RowsInTable == "" {
		out.Table, err = readLatestRows(ctx, engine, key, limit)
		if err != nil {
			return nil, err
		}
	}

	out.setBody(record.Body, limit)
	if len(view) > 0 {
		out.View = payloadOf(view)
	}
	return out, nil
}

func (out *showRecordJSON) setBody(stored []byte, limit int) {
	payload := payloadOf(stored)
	body, ok := parseOutboxBody(payload.Data)
	if !ok {
		out.Body = payload
		return
	}

	out.Version, out.State, out.Order = body.Version, body.State, body.Order
	out.Window = latestRows(body.windowRows(), limit)

	// A projection clears the marker and leaves the body, so the outbox of a settled record has rows that are written.
	if out.Pending {
		out.Waiting = oldestRows(body.outboxRows(), limit)
	}
}

func oldestRows(rows []durable.StoredRow, limit int) rowsJSON {
	more := beyondLimit(len(rows), limit)
	return rowsOf(rows[:len(rows)-more], more)
}

func latestRows(rows []durable.StoredRow, limit int) rowsJSON {
	more := beyondLimit(len(rows), limit)
	return rowsOf(rows[more:], more)
}

func beyondLimit(count, limit int) int {
	if limit == 0 {
		return 0
	}
	return max(0, count-limit)
}

func rowsOf(rows []durable.StoredRow, more int) rowsJSON {
	out := rowsJSON{More: more}
	for _, row := range rows {
		out.Rows = append(out.Rows, rowJSON{row.ID, payloadOf(row.Body)})
	}
	return out
}

func (out *showRecordJSON) text(w io.Writer) {
	status := "up to date"
	switch {
	case out.Parked:
		status = "parked"
	case out.Pending:
		status = "pending"
	}
	fmt.Fprintf(w, "%s: a record that is %s\n", out.Kind, status)
	out.RowsInTable.printNote(w, out.Kind)

	switch {
	case out.Body != nil:
		fmt.Fprintln(w, "body", out.Body)
	case out.State == nil:
		fmt.Fprintf(w, "version %d\nno state: the key has only had rejections\n", out.Version)
	default:
		fmt.Fprintf(w, "version %d\nstate %s\n", out.Version, out.State)
	}
	if out.View != nil {
		fmt.Fprintln(w, "view", out.View)
	}

	out.Waiting.text(w, "WAITING ROW")
	out.Window.text(w, "ROW IN THE WINDOW")
	out.Table.text(w, "ROW IN THE TABLE")
}

func (r rowsJSON) text(w io.Writer, heading string) {
	if len(r.Rows) == 0 {
		return
	}

	fmt.Fprintf(w, "\nID\t%s\n", heading)
	for _, row := range r.Rows {
		fmt.Fprintf(w, "%q\t%s\n", row.ID, row.payloadJSON)
	}
	if r.More > 0 {
		fmt.Fprintf(w, "and %d more: -limit 0 lists all\n", r.More)
	}
}
