package codec

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// This file takes the compact JSON of json.Marshal apart and puts it together again, without changing a byte.

// pair is a member of an object. Both of its parts are JSON.
type pair struct{ name, value []byte }

func (p pair) unquotedName() (name string) {
	if !bytes.Contains(p.name, []byte(`\`)) {
		return string(p.name[1 : len(p.name)-1])
	}
	_ = json.Unmarshal(p.name, &name) // encoding/json has written it.
	return name
}

// splitArray returns the elements of an array, or nil if text is something else.
func splitArray(text []byte) [][]byte {
	if text[0] != '[' {
		return nil
	}
	return splitAtCommas(text)
}

// splitObject returns the members of an object, or nil if text is something else.
func splitObject(text []byte) (pairs []pair) {
	if text[0] != '{' {
		return nil
	}

	for _, item := range splitAtCommas(text) {
		quote := 1 // the one that ends the name
		for ; item[quote] != '"'; quote++ {
			if item[quote] == '\\' {
				quote++
			}
		}
		pairs = append(pairs, pair{name: item[:quote+1], value: item[quote+len(`":`):]})
	}
	return pairs
}

// splitAtCommas returns the items between the outer brackets of text.
func splitAtCommas(text []byte) (items [][]byte) {
	for rest := text[1:]; len(rest) > 1; {
		length, _ := jsonvalue.Scan(rest)
		items = append(items, rest[:length])
		rest = rest[length+1:]
	}
	return items
}

func joinArray(elements [][]byte) []byte {
	return slices.Concat([]byte("["), bytes.Join(elements, []byte(",")), []byte("]"))
}

func joinObject(pairs []pair) []byte {
	items := make([][]byte, len(pairs))
	for i, p := range pairs {
		items[i] = slices.Concat(p.name, []byte(":"), p.value)
	}
	return slices.Concat([]byte("{"), bytes.Join(items, []byte(",")), []byte("}"))
}
