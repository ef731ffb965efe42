package envelope

import (
	"bytes"
	"encoding/json"
	"strconv"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// The deepest nesting of a user's value in each position. The envelope takes the remaining levels
// of what encoding/json decodes, which is all that release 0.3 can read.
const (
	MaxStateDepth        = jsonvalue.MaxDepth - 1
	MaxCommandDepth      = jsonvalue.MaxDepth - 2
	MaxEventDepth        = jsonvalue.MaxDepth - 3
	MaxMessageDepth      = jsonvalue.MaxDepth - 4
	MaxCompensationDepth = jsonvalue.MaxDepth - 5
)

var strictHeads = codec.JSONVariant(Head{})

// decodeHead rejects unknown fields, because the next commit would erase them.
func decodeHead(stored []byte) (Head, error) {
	if head, ok := plainHead(stored); ok {
		return head, nil
	}
	shallow, values := liftIfDeep(stored, `"state":`)
	head, err := strictHeads.Decode(shallow)
	values.restore(&head.State)
	values.restore(&head.Previous.State)
	return head, err
}

// plainHead decodes a head that has only a version and a state, as nearly all have. It scans the state
// once, where encoding/json would do so twice.
func plainHead(stored []byte) (_ Head, ok bool) {
	rest, hasVersion := bytes.CutPrefix(stored, []byte(`{"version":`))
	digits, rest, hasState := bytes.Cut(rest, []byte(`,"state":`))
	state, closed := bytes.CutSuffix(rest, []byte("}"))

	if !hasVersion || !hasState || !closed {
		return Head{}, false
	}

	version, err := strconv.Atoi(string(digits))
	canonical := err == nil && strconv.Itoa(version) == string(digits) && len(bytes.TrimSpace(state)) == len(state)

	if !canonical || !json.Valid(state) { // Further fields make it invalid.
		return Head{}, false
	}

	return Head{Version: version, State: JSON(state)}, true
}

// decodeEntry ignores unknown fields: entries are never rewritten, so nothing is lost.
func decodeEntry(stored []byte) (*Entry, error) {
	shallow, values := liftIfDeep(stored, `"data":`)
	entry := new(Entry)
	err := json.Unmarshal(shallow, entry)
	if values != nil {
		entry.eachValue(func(v *Value) { values.restore(&v.Data) })
	}
	return entry, err
}

// lifted holds the values that were taken out of an envelope, by the numbers that stand in for them.
type lifted map[JSON]JSON

// liftIfDeep makes an envelope decodable that is too deep for encoding/json, as 0.3 could store.
// It replaces the value after each key with a number. A key cannot be mistaken for the contents of a
// string, where its quotes would be escaped.
func liftIfDeep(stored []byte, key string) (shallow []byte, values lifted) {
	if !jsonvalue.Deeper(stored, jsonvalue.MaxDepth) {
		return stored, nil
	}
	for values = (lifted{}); ; {
		before, after, found := bytes.Cut(stored, []byte(key))
		if shallow = append(shallow, before...); !found {
			return shallow, values
		}
		length, _ := jsonvalue.Scan(after)
		number := strconv.Itoa(len(values))
		values[JSON(number)], stored = JSON(after[:length]), after[length:]
		shallow = append(shallow, key+number...)
	}
}

func (l lifted) restore(number *JSON) {
	if value, ok := l[*number]; ok {
		*number = value
	}
}
