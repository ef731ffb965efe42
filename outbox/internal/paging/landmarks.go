package paging

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// This file pages rows that have an order but no numbers. An index would not do as their cursor, because it shifts when rows are
// removed. Nor would one ID, which can be removed and then written again at the end.

// OfAll returns a page of the rows that readAll returns, oldest first, and the cursor of the next page, or "" if there is none.
func OfAll[Row any](q Query, readAll func() ([]Row, error), id func(Row) string) (page []Row, next string, err error) {
	start, err := q.parse(formLandmarks)
	if err != nil {
		return nil, "", err
	}
	rows, err := readAll()
	if err != nil {
		return nil, "", err
	}

	hashes := make([]uint64, len(rows))
	for i, row := range rows {
		hashes[i] = hashOf(id(row))
	}
	from, to, next, err := q.cut(hashes, start)
	if err != nil {
		return nil, "", err
	}

	page = append([]Row{}, rows[from:to]...)
	if q.NewestFirst {
		slices.Reverse(page)
	}
	return page, next, nil
}

func hashOf(id string) uint64 {
	sum := sha256.Sum256([]byte(id))
	return binary.BigEndian.Uint64(sum[:])
}

// cut returns the indexes between which the page of q lies in rows. start is nil for the first page.
func (q Query) cut(rows []uint64, start landmarks) (from, to int, next string, err error) {
	boundary := 0
	switch {
	case start != nil:
		var found bool
		if boundary, found = start.locate(rows); !found {
			return 0, 0, "", q.invalid("the rows around the cursor were removed while older ones stayed; start again without a cursor")
		}
	case q.NewestFirst:
		boundary = len(rows)
	}

	end := min(boundary+q.Size, len(rows))
	if q.NewestFirst {
		end = max(boundary-q.Size, 0)
	}

	if 0 < end && end < len(rows) {
		next = q.cursor(formLandmarks, landmarksAt(rows, end)...)
	}
	return min(boundary, end), max(boundary, end), next, nil
}

// landmarks describe a boundary between two rows by the hashes of IDs: the oldest row, the neighbours on the older side, those
// on the newer side, and the newest row. Near an end, the oldest or the newest row is repeated.
type landmarks []uint64

const (
	neighbours    = 4
	landmarkCount = 2*neighbours + 2
)

// landmarksAt describes the boundary before rows[boundary], which has rows on both sides.
func landmarksAt(rows []uint64, boundary int) landmarks {
	last := len(rows) - 1

	marks := landmarks{rows[0]}
	for i := boundary - neighbours; i < boundary+neighbours; i++ {
		marks = append(marks, rows[min(max(i, 0), last)])
	}
	return append(marks, rows[last])
}

// locate returns the index of the first row after the boundary.
func (l landmarks) locate(rows []uint64) (boundary int, found bool) {
	oldest, newest := l[0], l[landmarkCount-1]
	older, newer := l[1:1+neighbours], l[1+neighbours:landmarkCount-1]

	rows = upTo(rows, newest)
	boundary, found = findBoundary(rows, older, newer)
	switch {
	case found:
		return boundary, true
	case len(rows) == 0 || rows[0] != oldest:
		// Expiry and deletion remove a row only with all older ones, so every row that is left is on the newer side.
		return 0, true
	default:
		// Without the newest row, the key has lost its end, or was emptied and begins with the same ID again.
		return len(rows), !slices.Contains(rows, newest)
	}
}

// upTo omits the rows that follow newest. They have been written since, even if they have the ID of a landmark.
func upTo(rows []uint64, newest uint64) []uint64 {
	if i := slices.Index(rows, newest); i >= 0 {
		rows = rows[:i+1]
	}
	return rows
}

// findBoundary returns the index of the first row after the boundary between older and newer, if one of these remains.
func findBoundary(rows, older, newer []uint64) (boundary int, found bool) {
	// The neighbours that remain are still adjacent, and come before any that were written again.
	boundary = slices.IndexFunc(rows, func(row uint64) bool { return slices.Contains(older, row) || slices.Contains(newer, row) })
	if boundary < 0 {
		return 0, false
	}

	for boundary < len(rows) && slices.Contains(older, rows[boundary]) {
		boundary++
	}
	return boundary, true
}
