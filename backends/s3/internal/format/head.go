package format

import (
	"encoding/binary"

	"github.com/goferry/goferry/backends"
)

// Head is the only object of a key that decides anything. Its fields are the key, the refusal, the body, the view, the
// tail, and a padding that is ignored.
type Head struct {
	Header

	Key, Refusal string
	Body, View   []byte
	Tail         []Row // The latest rows that are not gone, in order.
}

// Header is the JSON of a [Head].
type Header struct {
	// Life is random, and lasts as long as the object.
	Life string `json:"life"`
	// Version counts the writes of this life.
	Version uint64 `json:"version"`
	// Stamps has a random text for each of the latest writes, the newest first and without a gap. It tells a writer
	// whether its own has landed, and keeps an ETag from coming back.
	Stamps []string `json:"stamps"`
	// WasDeleted is no longer set, and decides nothing. Stored heads have it, and decoding refuses an unknown field.
	WasDeleted bool `json:"wasDeleted,omitzero"`
	// Fence is random, and changes only with the record. It is zero if the key has none.
	Fence backends.Fence `json:"fence,string,omitzero"`

	// Marker is nonzero while the record is pending or parked. It is the version in the name of its marker.
	Marker uint64 `json:"marker,omitzero"`
	// Since is when the record became pending, in Unix milliseconds.
	Since   int64 `json:"since,omitzero"`
	Parked  bool  `json:"parked,omitzero"`
	HasView bool  `json:"hasView,omitzero"`

	// Last is the number of the newest row. Each number from 1 to Last is gone, in one of Parts, or in the tail.
	Last int64 `json:"last,omitzero"`
	Gone Gone  `json:"gone,omitempty"`
	// Parts are in the order of their rows, and their levels never rise. Each has a row that is not gone.
	Parts []Part `json:"parts,omitempty"`

	// Writers are the processes that have made the latest commits, the newest first. They are only a hint.
	Writers []string `json:"writers,omitempty"`
}

// Stamp returns that of the write which has made h, or "" if there was none.
func (h *Head) Stamp() string {
	if len(h.Stamps) == 0 {
		return ""
	}
	return h.Stamps[0]
}

// IsEmpty reports whether h has neither a record nor a row.
func (h *Head) IsEmpty() bool { return h.Fence == 0 && len(h.Tail) == 0 && len(h.Parts) == 0 }

// Outlives reports whether h has replaced origin, or a successor of it. No write can then adopt an object with that
// origin any more. That holds however old h is. Lives have no order, so it is false for another life.
func (h *Head) Outlives(origin Origin) bool {
	return h.Life == origin.Life && h.Version > origin.Version
}

// SizeShowsRecord reports whether a head of so many bytes has a record. The padding makes the size odd if it does, and
// even otherwise, so a listing of keys need not read their heads.
func SizeShowsRecord(size int64) bool { return size%2 == 1 }

// Encode returns the object of h.
func (h *Head) Encode() []byte {
	tailSize := SizeOf(h.Tail)

	text := beginFrame("head", h.Header, len(h.Key)+len(h.Refusal)+len(h.Body)+len(h.View)+tailSize)
	text = appendField(text, h.Key)
	text = appendField(text, h.Refusal)
	text = appendField(text, h.Body)
	text = appendField(text, h.View)
	text = appendRows(binary.AppendUvarint(text, uint64(tailSize)), h.Tail)

	padding := ""
	unpadded := int64(len(text) + 1 + checksumSize)
	if SizeShowsRecord(unpadded) != (h.Fence != 0) {
		padding = "\x00"
	}
	return endFrame(appendField(text, padding))
}

// DecodeHead reverses [Head.Encode]. The bodies of the result share the memory of text.
func DecodeHead(text []byte) (Head, error) {
	var h Head
	var key, refusal, tail, padding []byte

	err := unframe(text, "head", &h.Header, &key, &refusal, &h.Body, &h.View, &tail, &padding)
	if err != nil {
		return Head{}, err
	}

	h.Key, h.Refusal = string(key), string(refusal)
	h.Tail, err = decodeRows(tail)
	return h, err
}
