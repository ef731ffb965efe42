package fold

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
)

// This file hands the JSON of a Recent to encoders that ignore MarshalJSON. The methods belong to a field, because a struct
// that embeds a Recent would inherit them, and because some decoders would refuse the empty struct that release 0.22 stored.

// escapeForXML escapes the two characters that encoding/json leaves as they are, and encoding/xml replaces.
var escapeForXML = strings.NewReplacer("\ufffe", `\ufffe`, "\uffff", `\uffff`)

// MarshalText returns the JSON of the Recent. It fails for an ID that JSON would change, such as text that is not UTF-8, because
// that ID's duplicates would no longer be found. It implements [encoding.TextMarshaler].
func (c contents[ID, O]) MarshalText() ([]byte, error) {
	stored := Recent[ID, O]{c}.stored()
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

// IsZero reports whether the window is empty. Without it, YAML's omitempty would omit every Recent.
func (c contents[ID, O]) IsZero() bool { return c.count == 0 }

// UnmarshalText decodes the output of MarshalText. It implements [encoding.TextUnmarshaler].
func (c *contents[ID, O]) UnmarshalText(text []byte) error {
	r := Recent[ID, O]{*c}
	err := r.UnmarshalJSON(text)
	*c = r.Contents
	return err
}

// MarshalBinary is MarshalText. It implements [encoding.BinaryMarshaler].
func (c contents[ID, O]) MarshalBinary() ([]byte, error) { return c.MarshalText() }

// UnmarshalBinary is UnmarshalText. It implements [encoding.BinaryUnmarshaler].
func (c *contents[ID, O]) UnmarshalBinary(data []byte) error { return c.UnmarshalText(data) }

// unencodableMap makes an encoder fail that calls none of these methods, as DynamoDB's attributevalue does by default. Such an
// encoder sees only exported fields, so it would store the window as empty, and every duplicate would be applied again. It
// supports no map whose key is a struct.
type unencodableMap = map[storeARecentWithMarshalJSON]bool

// storeARecentWithMarshalJSON has its name for the encoders that print the type of the key.
type storeARecentWithMarshalJSON struct{}

// unencodable is never modified.
var unencodable = &unencodableMap{{}: true}
