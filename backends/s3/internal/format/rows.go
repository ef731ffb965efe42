package format

import (
	"encoding/binary"
	"math/bits"
)

// Row is stored as its number in a uvarint, and then the fields ID and Body.
type Row struct {
	Seq  int64
	ID   string
	Body []byte
}

// SizeOf returns the length of the encoded rows.
func SizeOf(rows []Row) (size int) {
	for _, r := range rows {
		size += uvarintSize(uint64(r.Seq))
		size += uvarintSize(uint64(len(r.ID))) + len(r.ID)
		size += uvarintSize(uint64(len(r.Body))) + len(r.Body)
	}
	return size
}

func uvarintSize(n uint64) int { return (bits.Len64(n|1) + 6) / 7 }

func appendRows(text []byte, rows []Row) []byte {
	for _, r := range rows {
		text = binary.AppendUvarint(text, uint64(r.Seq))
		text = appendField(text, r.ID)
		text = appendField(text, r.Body)
	}
	return text
}

func decodeRows(text []byte) (rows []Row, err error) {
	for len(text) > 0 {
		seq, width := binary.Uvarint(text)
		if width <= 0 {
			return nil, errMalformed
		}

		id, rest, err := cutField(text[width:])
		if err != nil {
			return nil, err
		}
		body, rest, err := cutField(rest)
		if err != nil {
			return nil, err
		}

		rows = append(rows, Row{Seq: int64(seq), ID: string(id), Body: body})
		text = rest
	}
	return rows, nil
}

type segmentHeader struct {
	ID string `json:"id"`
}

// EncodeSegment returns the object of the segment p. Its header has its ID, and its one field has the rows.
func EncodeSegment(p Part, rows []Row) []byte {
	size := SizeOf(rows)

	text := beginFrame("rows", segmentHeader{p.ID}, size)
	return endFrame(appendRows(binary.AppendUvarint(text, uint64(size)), rows))
}

// DecodeSegment reverses [EncodeSegment]. It fails unless text is the object that p refers to. The bodies of the result
// share the memory of text.
func DecodeSegment(p Part, text []byte) ([]Row, error) {
	var header segmentHeader
	var rows []byte
	if err := unframe(text, "rows", &header, &rows); err != nil {
		return nil, err
	}
	if header.ID != p.ID {
		return nil, errOtherPart
	}
	return decodeRows(rows)
}
