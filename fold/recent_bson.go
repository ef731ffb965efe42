package fold

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
)

// MongoDB's bson calls neither MarshalText nor MarshalBinary. It gets a document whose one element is the string "json". A
// document is its size, its elements and a zero. A string is its size, its text and a zero. See https://bsonspec.org/spec.html.
const (
	bsonElement = "\x02json\x00"
	bsonEnd     = "\x00\x00"
	bsonSize    = 4
	bsonHeader  = bsonSize + len(bsonElement) + bsonSize
)

// MarshalBSON returns a document with the output of MarshalText. It implements bson.Marshaler.
func (c contents[ID, O]) MarshalBSON() ([]byte, error) {
	text, err := c.MarshalText()
	if err != nil {
		return nil, err
	}
	return bsonDocument(text), nil
}

func bsonDocument(text []byte) []byte {
	documentSize := binary.LittleEndian.AppendUint32(nil, uint32(bsonHeader+len(text)+len(bsonEnd)))
	textSize := binary.LittleEndian.AppendUint32(nil, uint32(len(text)+1))
	return slices.Concat(documentSize, []byte(bsonElement), textSize, text, []byte(bsonEnd))
}

// UnmarshalBSON decodes the output of MarshalBSON. It implements bson.Unmarshaler.
func (c *contents[ID, O]) UnmarshalBSON(document []byte) error {
	if len(document) >= bsonHeader+len(bsonEnd) {
		text := document[bsonHeader : len(document)-len(bsonEnd)]
		if bytes.Equal(document, bsonDocument(text)) {
			return c.UnmarshalText(text)
		}
	}
	return errors.New("fold: Recent: the BSON is not a document with only the string json")
}
