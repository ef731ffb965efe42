package outbox

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/blame"
	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// A commit encodes the outbox and the rest of a [storedRecord] separately, and joins the two. So it learns the size of the
// rows without encoding them again, and refuses a row that is too large before it makes further copies of it.

// storedOutbox is the first field of a [storedRecord].
type storedOutbox[Row any] struct {
	Outbox []Entry[Row] `json:"outbox"`
}

// encodedOutbox is the JSON of a [storedOutbox].
type encodedOutbox []byte

// size returns what counts towards [Config].MaxBytes: the size of the array of entries.
func (o encodedOutbox) size() int { return len(o) - len(`{"outbox":}`) }

// entrySizes returns the size of each entry.
func (o encodedOutbox) entrySizes() []jsonSize {
	var sizes struct{ Outbox []jsonSize }
	_ = json.Unmarshal(o, &sizes) // The codec has just written it.
	return sizes.Outbox
}

// joinedWith returns the body of a record with this outbox. rest is a result of encodeRest.
func (o encodedOutbox) joinedWith(rest []byte) []byte {
	if o.size() == len("[]") {
		return rest
	}
	return slices.Concat(o[:len(o)-1], []byte(","), rest[1:])
}

// jsonSize decodes any JSON value to its length, without copying it.
type jsonSize int

func (s *jsonSize) UnmarshalJSON(value []byte) error {
	*s = jsonSize(len(value))
	return nil
}

// arraySize returns the size of a JSON array whose elements have these sizes.
func arraySize(sizes ...jsonSize) int {
	total := len("[")
	for _, size := range sizes {
		total += int(size) + 1 // A comma or the closing bracket follows.
	}
	return total
}

func (p *pipeline[S, I, Row]) encodeOutbox(entries []Entry[Row]) (encodedOutbox, error) {
	encoded, err := p.outboxes.Encode(storedOutbox[Row]{entries})
	if err != nil {
		return nil, unencodable(err)
	}
	return encoded, nil
}

// encodeRest returns the body that replaces r in the store, but with an empty outbox.
func (p *pipeline[S, I, Row]) encodeRest(r *Record[S, Row]) ([]byte, error) {
	if r.order.NoState {
		return encodeWithoutState(r.version+1, r.order), nil
	}

	body, err := p.records.Encode(storedRecord[S, Row]{Version: r.version + 1, State: r.State, Window: r.window, Order: r.order})
	if err != nil {
		return nil, unencodable(err)
	}
	return body, nil
}

// encodeWithoutState omits the zero state, because a type that decodes itself may refuse it.
func encodeWithoutState(version int64, order storedOrder) []byte {
	encoded, _ := json.Marshal(order) // It has only numbers and valid text.
	return rawRecord{Version: version, Order: encoded}.encode()
}

// withOrder replaces the field "order" of body. It does not encode the state again, because a marshal method may have changed it.
func withOrder(body []byte, order storedOrder) ([]byte, error) {
	record, err := decodeRaw(body)
	if err != nil {
		return nil, err
	}

	record.Order = nil
	if order != (storedOrder{}) {
		record.Order, _ = json.Marshal(order) // It has only numbers and valid text.
	}
	return record.encode(), nil
}

func unencodable(cause error) error {
	return &refusedError{fmt.Errorf("outbox: %w: %w", backends.ErrInvalid, cause)}
}

// exceededLimit describes the bound that an outbox with so many rows and bytes exceeds, or returns "".
func (c Config) exceededLimit(rows, size int) string {
	switch {
	case rows > c.MaxRows:
		return fmt.Sprintf("MaxRows (%d)", c.MaxRows)
	case size > c.MaxBytes:
		return fmt.Sprintf("MaxBytes (%d)", c.MaxBytes)
	}
	return ""
}

// checkFitsAlone fails permanently if added, the last entries of outbox, would not even fit into an empty outbox.
func (p *pipeline[S, I, Row]) checkFitsAlone(added []Entry[Row], outbox encodedOutbox) error {
	sizes := outbox.entrySizes()
	sizes = sizes[len(sizes)-len(added):]

	limit := p.config.exceededLimit(len(added), arraySize(sizes...))
	if limit == "" {
		return nil
	}

	var oversized []string
	for i, size := range sizes {
		if arraySize(size) > p.config.MaxBytes {
			oversized = append(oversized, added[i].ID)
		}
	}
	return newRowsError(limit, oversized)
}

// hugeBytes is the estimated size above which a row is refused without being encoded.
func (c Config) hugeBytes() int {
	// The margin keeps the estimate from refusing a row that fits, such as raw JSON that loses its indentation.
	const margin = 16
	return margin * min(max(c.MaxBytes, defaultMaxBytes), math.MaxInt/margin)
}

// refuseHuge fails permanently if one of added is so far above [Config].MaxBytes that it need not be encoded, which would
// take several times its size in memory. It cannot see into a type that marshals itself.
func (p *pipeline[S, I, Row]) refuseHuge(added []Entry[Row]) error {
	huge := p.config.hugeBytes()

	var oversized []string
	for i := range added {
		err := jsonvalue.CheckBounds(reflect.ValueOf(&added[i]).Elem(), huge)
		if errors.Is(err, jsonvalue.ErrTooLong) {
			oversized = append(oversized, added[i].ID)
		}
	}
	if len(oversized) == 0 {
		return nil
	}
	return newRowsError(p.config.exceededLimit(1, huge), oversized)
}

// newRowsError returns the error of a batch whose new rows exceed limit. oversized has the IDs of those that do so alone.
func newRowsError(limit string, oversized []string) error {
	err := &refusedError{fmt.Errorf("outbox: %w: the new rows alone exceed %s", backends.ErrTooLarge, limit)}
	if len(oversized) == 0 {
		return err
	}

	// A ferry splits the batch around the culprit. With the first one, n such rows would be encoded n²/2 times.
	return &blame.CulpritError[string]{ID: oversized[len(oversized)/2], Err: err}
}
