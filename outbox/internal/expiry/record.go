package expiry

import (
	"bytes"
	"encoding/json"
	"slices"
)

// A projection clears a record's marker and leaves its body. The outbox in the body of such a settled record is thus a mere
// copy of the key's last rows, which no reader sees.

// The body of a record with an outbox begins with outboxField, and then with firstIDField.
const (
	outboxField  = `{"outbox":`
	firstIDField = `[{"id":`
)

func hasOutbox(body []byte) bool { return bytes.HasPrefix(body, []byte(outboxField+firstIDField)) }

// FirstCopied returns the ID of the first row in the outbox of a body, which may be cut off after that ID. Rows expire in
// their order, so if this one is still in the table, so are the others.
func FirstCopied(body []byte) (id string, found bool) {
	if !hasOutbox(body) {
		return "", false
	}

	err := json.NewDecoder(bytes.NewReader(body[len(outboxField+firstIDField):])).Decode(&id)
	return id, err == nil
}

// WithoutCopy returns the body of a settled record as its readers see it: without the outbox, and with every other byte. It
// reports false if the body has no outbox, or is damaged.
func WithoutCopy(body []byte) ([]byte, bool) {
	var record struct {
		Outbox  json.RawMessage `json:"outbox"`
		Version int64           `json:"version"`
		State   json.RawMessage `json:"state"`
	}
	if !hasOutbox(body) || json.Unmarshal(body, &record) != nil || record.Version < 1 || record.State == nil {
		return nil, false
	}

	otherFields, found := bytes.CutPrefix(body[len(outboxField):], append(record.Outbox, ','))
	if !found {
		return nil, false
	}
	return slices.Concat([]byte("{"), otherFields), true
}
