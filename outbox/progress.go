package outbox

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// maxRebases is how many newer records a projection tries, before it leaves its rows to be written again.
const maxRebases = 10

// saveProgress removes the entries that have not failed from the stored outbox of r.
//
// If all were written, a conflict is returned, and the projection is retried on the newer record. A projection that
// leaves rows is not retried. On a key that other processes keep writing, its progress would never be saved, and the
// same oldest rows would use up the table's capacity every time. So it removes its rows from the newer record.
func (p *pipeline[S, I, Row]) saveProgress(
	table Table[Row], ctx context.Context, key string, r Record[S, Row], failed projected.Projection[string],
) error {
	record, err := decodeRaw([]byte(r.body))
	if err != nil {
		return err
	}

	written := writtenRows{}
	for _, entry := range record.Outbox {
		if failed[entry.ID] == nil {
			written[entry.ID] = entry.Row
		}
	}

	err = p.swapRaw(table, ctx, key, r.token, record.without(written))
	for rebases := 0; len(failed) > 0 && failure.IsConflict(err) && rebases < maxRebases; rebases++ {
		err = p.rebaseProgress(table, ctx, key, record.Version, written)
	}
	return err
}

// rebaseProgress removes written from the current record of key. They were taken from the record with this version.
// It never empties the outbox, because only the projection of a record may clear its marker.
func (p *pipeline[S, I, Row]) rebaseProgress(table Table[Row], ctx context.Context, key string, version int64, written writtenRows) error {
	body, token, err := table.Get(ctx, key)
	if err != nil || token == "" {
		return err
	}
	newer, err := decodeRaw(body)
	if err != nil {
		return err
	}

	// If the version has not grown, the key may have been deleted with its rows, and created again.
	next := newer.without(written)
	if newer.Version <= version || len(next.Outbox) == 0 || len(next.Outbox) == len(newer.Outbox) {
		return nil
	}
	return p.swapRaw(table, ctx, key, token, next)
}

// swapRaw replaces the record that has this token. It retries by itself, because a retry of the whole projection would
// insert the same rows first. If rows and records share a quota, those could use it up every time.
func (p *pipeline[S, I, Row]) swapRaw(table Table[Row], ctx context.Context, key, token string, next rawRecord) error {
	body := next.encode()
	_, err := schedule.Retry(ctx, p.config.Retry.Until(failure.IsConflict), func(ctx context.Context) (string, error) {
		return swap(table, ctx, key, token, body, len(next.Outbox) > 0)
	})
	return err
}

// writtenRows has the encoded rows that a projection has inserted, by ID.
type writtenRows map[string]json.RawMessage

// has also compares the rows, because an ID that was forgotten can be applied again with another row.
func (w writtenRows) has(entry Entry[json.RawMessage]) bool {
	row, ok := w[entry.ID]
	return ok && sameJSON(row, entry.Row)
}

// sameJSON ignores spaces and the order of fields, which a store may change.
func sameJSON(a, b []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}

	var valueA, valueB any
	return json.Unmarshal(a, &valueA) == nil && json.Unmarshal(b, &valueB) == nil && reflect.DeepEqual(valueA, valueB)
}

// rawRecord is a [storedRecord] whose values stay encoded. A projection rewrites this form, so that it changes nothing
// but the outbox and the version, even if a step has modified the decoded state in place.
type rawRecord struct {
	Outbox  []Entry[json.RawMessage] `json:"outbox"`
	Version int64                    `json:"version"`
	State   json.RawMessage          `json:"state"`
	Window  json.RawMessage          `json:"window"`
	Order   json.RawMessage          `json:"order"`
}

// decodeRaw refuses fields that it does not know, which a rewrite would drop.
func decodeRaw(body []byte) (record rawRecord, err error) {
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if decoder.Decode(&record) != nil {
		return record, fmt.Errorf("outbox: %w", backends.ErrUndecodable) // The decoder's error may quote the body.
	}
	return record, nil
}

// without returns the next version of r, in which written no longer wait.
func (r rawRecord) without(written writtenRows) rawRecord {
	r.Outbox = slices.DeleteFunc(slices.Clone(r.Outbox), written.has)
	r.Version++
	return r
}

// encode copies the state and the window, which json.Marshal would scan and respace.
func (r rawRecord) encode() []byte {
	body := []byte("{")
	if len(r.Outbox) > 0 {
		outbox, _ := json.Marshal(r.Outbox) // It was decoded from JSON.
		body = fmt.Appendf(body, `"outbox":%s,`, outbox)
	}

	body = fmt.Appendf(body, `"version":%d`, r.Version)
	if r.State != nil {
		body = append(append(body, `,"state":`...), r.State...)
	}
	if r.Window != nil {
		body = append(append(body, `,"window":`...), r.Window...)
	}
	if r.Order != nil {
		body = append(append(body, `,"order":`...), r.Order...)
	}
	return append(body, '}')
}
