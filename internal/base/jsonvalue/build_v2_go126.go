//go:build goexperiment.jsonv2 && !go1.27

package jsonvalue

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"reflect"
)

// This is build_v2.go for Go 1.26 with GOEXPERIMENT=jsonv2, whose tag options have other names. One file cannot serve
// both, because vet in Go 1.27 lets only files for that release import encoding/json/v2.

// V2 reports whether encoding/json is built on encoding/json/v2, as it is by default from Go 1.27 on.
const V2 = true

var (
	marshalerTo     = reflect.TypeFor[jsonv2.MarshalerTo]()
	unmarshalerFrom = reflect.TypeFor[jsonv2.UnmarshalerFrom]()
	embedOptions    = []string{"inline", "unknown"}

	strictOptions = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsontext.AllowInvalidUTF8(false))
)

// marshalStrictly is json.Marshal, but fails for text that is not UTF-8.
func marshalStrictly(value any) ([]byte, error) { return jsonv2.Marshal(value, strictOptions) }
