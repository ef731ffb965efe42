package jsonvalue

import (
	"bytes"
	"encoding/json"
	"strings"
)

// Marshal is json.Marshal, but returns [ErrTooDeep] for a value that is too deep to be decoded.
//
// If [V2] is set, metInvalid reports whether it met text that is not UTF-8, and so may have replaced some. That does not
// cover the calls of json.Marshal that a type makes in its own methods.
func Marshal(value any) (text []byte, metInvalid bool, err error) {
	text, err = marshalStrictly(value)
	if V2 && err != nil {
		// Raw JSON with such text is valid for encoding/json, and any other error comes again.
		metInvalid = true
		text, err = json.Marshal(value)
	}

	// encoding/json/v2 stops at the limit itself, with an error that only its text identifies.
	stopped := V2 && err != nil && strings.HasSuffix(err.Error(), "exceeded max depth")
	if stopped || mayBeTooDeep(text) && Deeper(text, MaxDepth) {
		return nil, false, ErrTooDeep
	}
	return text, metInvalid, err
}

// mayBeTooDeep reports whether text has enough brackets to exceed [MaxDepth]. Counting them is much faster than [Deeper].
func mayBeTooDeep(text []byte) bool {
	return len(text) > 2*MaxDepth && bytes.Count(text, []byte("["))+bytes.Count(text, []byte("{")) > MaxDepth
}
