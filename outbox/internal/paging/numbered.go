package paging

import (
	"context"
	"math"
	"slices"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/enginecall"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// This file pages rows that have numbers, by which the database can select a page.
//
// A number alone would not do as the cursor, because a copy of the store renumbers the rows. So the cursor also has
// landmarks. Each page is read together with the rows before it, and these usually confirm the number. If they do not,
// the rows have been renumbered or removed, and the landmarks are looked for among the IDs of the key, from the oldest on.

// bookmark is the content of a cursor. "Behind" and "ahead" follow the order of the query.
type bookmark struct {
	// seq is the number of the first row of behind, or of the next page if behind is empty. It is zero for the first page.
	seq int64
	// behind and ahead are the hashes of the IDs on each side of the boundary. A cursor of formSeq has neither.
	behind, ahead []uint64
	// newest was the key's newest row at some time since the first page, and is no older than any of those rows.
	newest numberedID
}

type numberedID struct {
	seq  int64
	hash uint64
}

func numberedIDOf(row rowstore.Row) numberedID { return numberedID{row.Seq, hashOf(row.ID)} }

// bookmarkCount is the count of numbers in a cursor of formBookmark.
const bookmarkCount = 3 + 2*neighbours

// numbered is a query on a [rowstore.Pager].
type numbered struct {
	Query
	pager rowstore.Pager
}

// page returns the page, and the cursor of the next one, or "" if there is none.
func (n numbered) page(ctx context.Context) (page []durable.StoredRow, next string, err error) {
	mark, err := n.bookmark()
	if err != nil {
		return nil, "", err
	}

	// The page starts at rows[start].
	start := len(mark.behind)
	rows, err := n.read(ctx, mark.seq, start+n.Size+neighbours)
	if err == nil && !mark.isConfirmedBy(rows) {
		rows, start, err = n.search(ctx, mark)
		mark.newest = numberedID{} // Its number may be out of date.
	}
	if err != nil {
		return nil, "", err
	}

	end := min(start+n.Size, len(rows))
	for _, row := range rows[start:end] {
		page = append(page, durable.StoredRow{ID: row.ID, Body: row.Body})
	}
	if end == len(rows) {
		return page, "", nil
	}

	newest, err := n.newest(ctx, mark.newest, rows)
	if err != nil {
		return nil, "", err
	}
	return page, n.cursorAt(rows, end, newest), nil
}

// read returns up to limit rows in the order of the query, from the number seq on, or from the start if that is zero.
func (n numbered) read(ctx context.Context, seq int64, limit int) ([]rowstore.Row, error) {
	wanted := rowstore.Range{From: 1, To: math.MaxInt64, NewestFirst: n.NewestFirst, Limit: limit}
	switch {
	case seq == 0:
	case n.NewestFirst:
		wanted.To = seq
	default:
		wanted.From = seq
	}
	return n.readRange(ctx, wanted)
}

func (n numbered) readRange(ctx context.Context, wanted rowstore.Range) ([]rowstore.Row, error) {
	rows, err := n.pager.PageRows(ctx, n.Key, wanted)
	return rows, enginecall.Error(ctx, "rows", n.Key, err)
}

// isConfirmedBy reports whether rows, which were read from b.seq on, begin with the rows behind the boundary and the
// first one ahead. A bookmark without landmarks is taken on trust.
func (b bookmark) isConfirmedBy(rows []rowstore.Row) bool {
	if len(b.ahead) == 0 {
		return true
	}

	want := slices.Concat(b.behind, b.ahead[:1])
	return len(rows) >= len(want) && slices.Equal(hashesOf(rows[:len(want)]), want)
}

// search finds the boundary of mark without its number. It returns the rows around the page, which starts at rows[start].
func (n numbered) search(ctx context.Context, mark bookmark) (rows []rowstore.Row, start int, err error) {
	all, err := n.readIDs(ctx, mark)
	if err != nil {
		return nil, 0, err
	}

	boundary := n.locate(mark, all)
	if n.NewestFirst {
		slices.Reverse(all)
		boundary = len(all) - boundary
	}
	if boundary == len(all) {
		return nil, 0, nil
	}

	behind := all[max(boundary-neighbours, 0):boundary]
	ahead, err := n.read(ctx, all[boundary].Seq, n.Size+neighbours)
	return slices.Concat(behind, ahead), len(behind), err
}

// readIDs returns the key's rows without their bodies, oldest first. If an expiry has ended among the landmarks of mark, the
// boundary is near the oldest row, and only the rows up to its newer neighbours are returned.
//
// If the expiry has gone further, only all IDs show that no landmark is left. It would not suffice that the newest row has kept
// its number, because the last row of a store is often the last of its copy too, while the rows before it get higher numbers.
func (n numbered) readIDs(ctx context.Context, mark bookmark) ([]rowstore.Row, error) {
	oldest, err := n.readRange(ctx, rowstore.Range{From: 1, To: math.MaxInt64, Limit: 2 * neighbours, OmitBodies: true})
	if err != nil || len(oldest) == 0 || mark.hasLandmark(oldest[0]) {
		return oldest, err
	}
	return n.readRange(ctx, rowstore.Range{From: 1, To: math.MaxInt64, OmitBodies: true})
}

func (b bookmark) hasLandmark(row rowstore.Row) bool {
	hash := hashOf(row.ID)
	return slices.Contains(b.behind, hash) || slices.Contains(b.ahead, hash)
}

// locate returns how many of all, which are oldest first, are on the older side of the boundary of mark.
func (n numbered) locate(mark bookmark, all []rowstore.Row) int {
	older, newer := mark.behind, mark.ahead
	if n.NewestFirst {
		older, newer = newer, older
	}

	hashes := hashesOf(all)
	if boundary, found := findBoundary(upTo(hashes, mark.newest.hash), older, newer); found {
		return boundary
	}

	// All neighbours are gone. If the rows are renumbered too, only an expiry is assumed, which leaves no older row.
	if i := slices.Index(hashes, mark.newest.hash); i >= 0 && all[i].Seq != mark.newest.seq {
		return 0
	}
	if i := slices.IndexFunc(all, func(row rowstore.Row) bool { return row.Seq > mark.seq }); i >= 0 {
		return i
	}
	return len(all)
}

// newest returns the newest row for the next cursor. known is that of the last cursor, or zero. It saves a request
// until the pages reach it.
func (n numbered) newest(ctx context.Context, known numberedID, rows []rowstore.Row) (numberedID, error) {
	last := rows[len(rows)-1]
	reached := last.Seq >= known.seq || slices.Contains(hashesOf(rows), known.hash)

	switch {
	case n.NewestFirst && n.Cursor == "":
		return numberedIDOf(rows[0]), nil
	case known.seq != 0 && (n.NewestFirst || !reached):
		return known, nil
	}

	found, err := n.readRange(ctx, rowstore.Range{From: 1, To: math.MaxInt64, NewestFirst: true, Limit: 1, OmitBodies: true})
	if err != nil || len(found) == 0 { // The key may just have been deleted.
		return numberedIDOf(last), err
	}
	return numberedIDOf(found[0]), nil
}

// cursorAt returns the cursor of the boundary before rows[boundary], which has rows on both sides. Near an end of rows,
// the outermost is repeated.
func (n numbered) cursorAt(rows []rowstore.Row, boundary int, newest numberedID) string {
	first := rows[max(boundary-neighbours, 0)]

	numbers := []uint64{uint64(first.Seq), uint64(newest.seq), newest.hash}
	for i := boundary - neighbours; i < boundary+neighbours; i++ {
		numbers = append(numbers, hashOf(rows[min(max(i, 0), len(rows)-1)].ID))
	}
	return n.cursor(formBookmark, numbers...)
}

// bookmark checks the query, and decodes its cursor.
func (n numbered) bookmark() (bookmark, error) {
	numbers, err := n.parse(formBookmark, formSeq)
	switch {
	case err != nil || numbers == nil:
		return bookmark{}, err
	case int64(numbers[0]) < 1:
		return bookmark{}, n.malformed()
	}

	mark := bookmark{seq: int64(numbers[0])}
	if len(numbers) == bookmarkCount {
		mark.newest = numberedID{int64(numbers[1]), numbers[2]}
		mark.behind = slices.Compact(numbers[3 : 3+neighbours])
		mark.ahead = numbers[3+neighbours:]
	}
	return mark, nil
}

func hashesOf(rows []rowstore.Row) []uint64 {
	hashes := make([]uint64, len(rows))
	for i, row := range rows {
		hashes[i] = hashOf(row.ID)
	}
	return hashes
}
