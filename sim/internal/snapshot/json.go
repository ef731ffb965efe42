package snapshot

import (
	"bytes"
	"encoding/json"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/goferry/goferry/failure"
)

// marshal returns the JSON of v, which must have an address.
func marshal(v reflect.Value) (encoded []byte, err error) {
	defer failure.Recover(&err) // A user's method need not work on a zero value.
	return json.Marshal(v.Addr().Interface())
}

// canonicalJSON returns a text that does not depend on spacing, the spelling of numbers, the order of members, or on
// whether something is null or empty. arrange may reorder the elements of each array.
func canonicalJSON(encoded []byte, arrange func([]string)) string {
	decoder := json.NewDecoder(bytes.NewReader(encoded))
	decoder.UseNumber()

	var decoded any
	if decoder.Decode(&decoded) != nil {
		return string(encoded)
	}
	return canonicalText(decoded, arrange)
}

func keepOrder([]string) {}

func canonicalText(decoded any, arrange func([]string)) string {
	var parts []string

	switch decoded := decoded.(type) {
	case bool:
		return strconv.FormatBool(decoded)

	case string:
		return strconv.Quote(decoded)

	case json.Number:
		if small, err := decoded.Int64(); err == nil {
			return strconv.FormatInt(small, 10)
		}
		if exact, ok := new(big.Rat).SetString(decoded.String()); ok {
			return exact.RatString()
		}
		return decoded.String()

	case []any:
		for _, element := range decoded {
			parts = append(parts, canonicalText(element, arrange))
		}
		arrange(parts)

	case map[string]any:
		for name, member := range decoded {
			parts = append(parts, strconv.Quote(name)+":"+canonicalText(member, arrange))
		}
		slices.Sort(parts)
	}

	if len(parts) == 0 {
		return empty
	}
	return "[" + strings.Join(parts, " ") + "]"
}
