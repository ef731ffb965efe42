//go:build !goexperiment.jsonv2

package jsonvalue

import (
	"encoding/json"
	"reflect"
)

// V2 reports whether encoding/json is built on encoding/json/v2, as it is by default from Go 1.27 on.
const V2 = false

// Only encoding/json/v2 has these interfaces and tag options.
var (
	marshalerTo, unmarshalerFrom reflect.Type
	embedOptions                 []string
)

// marshalStrictly cannot be strict in this build. Instead, every replacement shows in the JSON as an escape.
func marshalStrictly(value any) ([]byte, error) { return json.Marshal(value) }
