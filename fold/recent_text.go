package fold

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"
)

// This file hands the JSON of a Recent to encoders that ignore MarshalJSON. They would see no exported field, and store an
// empty struct. They did so until release 0.22, so the decoders also read that.

// escapeForXML escapes the two characters that encoding/json leaves as they are, and encoding/xml replaces.
var escapeForXML = strings.NewReplacer("\ufffe", `\ufffe`, "\uffff", `\uffff`)

// MarshalText returns the JSON of r. It fails for an ID that JSON would change, such as text that is not UTF-8, because
// that ID's duplicates would no longer be found. It implements [encoding.TextMarshaler].
func (r Recent[ID, O]) MarshalText() ([]byte, error) {
	stored := r.stored()
	text, err := json.Marshal(stored)
	if err != nil {
		return nil, err
	}

	var decoded struct{ IDs []ID }
	err = json.Unmarshal(text, &decoded)
	if err != nil || !slices.Equal(decoded.IDs, stored.IDs) {
		return nil, errors.New("fold: Recent: JSON would change an ID, as it does with text that is not UTF-8")
	}
	return []byte(escapeForXML.Replace(string(text))), nil
}

// UnmarshalText decodes the output of MarshalText. Empty text is an empty Recent. It implements [encoding.TextUnmarshaler].
func (r *Recent[ID, O]) UnmarshalText(text []byte) error {
	if len(bytes.TrimSpace(text)) == 0 {
		*r = Recent[ID, O]{}
		return nil
	}
	return r.UnmarshalJSON(text)
}

// MarshalBinary is [Recent.MarshalText]. It implements [encoding.BinaryMarshaler].
func (r Recent[ID, O]) MarshalBinary() ([]byte, error) { return r.MarshalText() }

// UnmarshalBinary is [Recent.UnmarshalText]. It implements [encoding.BinaryUnmarshaler].
func (r *Recent[ID, O]) UnmarshalBinary(data []byte) error { return r.UnmarshalText(data) }

// UnmarshalTOML lets github.com/BurntSushi/toml read an empty table as well as the output of MarshalText.
func (r *Recent[ID, O]) UnmarshalTOML(value any) error {
	switch value := value.(type) {
	case string:
		return r.UnmarshalText([]byte(value))
	case map[string]any:
		if len(value) == 0 {
			return r.UnmarshalText(nil)
		}
	}
	return errors.New("fold: Recent: the TOML is neither a string nor an empty table")
}

// UnmarshalMsgpack lets github.com/vmihailenco/msgpack read an empty struct as well as the output of MarshalBinary.
func (r *Recent[ID, O]) UnmarshalMsgpack(value []byte) error {
	const emptyMap, emptyArray = "\x80", "\x90"
	const bin8, bin16, bin32 = 0xc4, 0xc5, 0xc6 // A length of so many bits follows, and then the data.

	switch {
	case string(value) == emptyMap, string(value) == emptyArray:
		return r.UnmarshalBinary(nil)
	case len(value) > 2 && value[0] == bin8:
		return r.UnmarshalBinary(value[2:])
	case len(value) > 3 && value[0] == bin16:
		return r.UnmarshalBinary(value[3:])
	case len(value) > 5 && value[0] == bin32:
		return r.UnmarshalBinary(value[5:])
	}
	return errors.New("fold: Recent: the MessagePack is neither binary data nor an empty struct")
}
