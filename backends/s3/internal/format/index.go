package format

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"iter"
	"slices"
)

const (
	// FanOut is how many parts of one level are joined into an index of the next.
	FanOut = 16
	// MaxLevel is that of an index of 256 segments. One byte could not tell more of them apart.
	MaxLevel = 2
)

// Part refers to a segment, whose level is 0, or to an index. An index never changes, and a segment only loses rows that
// are gone.
type Part struct {
	// Version is that of the head from which the part was made.
	Version uint64 `json:"version"`
	// ID is random, so no name of a part comes back, not even after a restore. The object's header repeats it.
	ID    string `json:"id"`
	Level int    `json:"level,omitzero"`
	Rows  Span   `json:"rows"`
}

var errOtherPart = errors.New("it has the content of another object")

// Index says which of some segments may have an ID. It is never modified.
//
// The header of its object has its ID and its parts, and its one field has the entries in big-endian order.
type Index struct {
	Segments []Part
	// Replaced are the smaller indexes that this one has replaced. They stay as long as their rows, because a reader may have a head that refers to them.
	Replaced []Part
	// entries ascend. Each has the [Digest] of an ID, and in its lowest byte a position in Segments.
	entries []uint64
}

type indexHeader struct {
	ID       string `json:"id"`
	Segments []Part `json:"segments"`
	Replaced []Part `json:"replaced,omitempty"`
}

const (
	entrySize    = 8
	positionBits = 0xff
)

// Digest is the first seven bytes of the SHA-256 of an ID, followed by a zero.
type Digest uint64

// DigestOf returns the digest of id.
func DigestOf(id string) Digest {
	sum := sha256.Sum256([]byte(id))
	return Digest(binary.BigEndian.Uint64(sum[:]) &^ positionBits)
}

// IndexOf returns the index of one segment. Such an index is not stored.
func IndexOf(segment Part, rows []Row) *Index {
	entries := make([]uint64, len(rows))
	for i, r := range rows {
		entries[i] = uint64(DigestOf(r.ID))
	}

	slices.Sort(entries)
	return &Index{Segments: []Part{segment}, entries: entries}
}

// Join returns the index of the segments of all indexes, which are at most 256.
func Join(indexes []*Index) *Index {
	joined := new(Index)
	for _, index := range indexes {
		shift := uint64(len(joined.Segments))
		for _, entry := range index.entries {
			joined.entries = append(joined.entries, entry+shift)
		}
		joined.Segments = append(joined.Segments, index.Segments...)
	}

	slices.Sort(joined.entries)
	return joined
}

// Memory returns about how many bytes x takes.
func (x *Index) Memory() int { return entrySize*cap(x.entries) + 100*len(x.Segments) }

// Candidates yields the segments in which an ID has had this digest.
func (x *Index) Candidates(digest Digest) iter.Seq[Part] {
	return func(yield func(Part) bool) {
		first, _ := slices.BinarySearch(x.entries, uint64(digest))
		for _, entry := range x.entries[first:] {
			if Digest(entry&^positionBits) != digest || !yield(x.Segments[entry&positionBits]) {
				return
			}
		}
	}
}

// Encode returns the object of p, whose content is x.
func (x *Index) Encode(p Part) []byte {
	size := entrySize * len(x.entries)

	text := binary.AppendUvarint(beginFrame("index", indexHeader{p.ID, x.Segments, x.Replaced}, size), uint64(size))
	for _, entry := range x.entries {
		text = binary.BigEndian.AppendUint64(text, entry)
	}
	return endFrame(text)
}

// DecodeIndex reverses [Index.Encode]. It fails unless text is the object that p refers to.
func DecodeIndex(p Part, text []byte) (*Index, error) {
	var header indexHeader
	var encoded []byte
	if err := unframe(text, "index", &header, &encoded); err != nil {
		return nil, err
	}
	if header.ID != p.ID {
		return nil, errOtherPart
	}

	entries := make([]uint64, len(encoded)/entrySize)
	for i := range entries {
		entries[i] = binary.BigEndian.Uint64(encoded[i*entrySize:])
	}
	return &Index{Segments: header.Segments, Replaced: header.Replaced, entries: entries}, nil
}
