package sheets

import (
	"errors"
	"slices"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// A large sheet is never read in one response. The files page_*.go read it in pages:
//
//   - A trail tells what transactions have done to a table between two pages.
//   - A keyScan finds the row of every key. Its comment says why it misses none.
//   - A rowFetch reads the rows of a table by those positions, as of one commit.
//   - Queue.readSheet reads a sheet as it stands, for callers that look for damage.

const (
	// maxUnpaged is the height of a grid up to which a sheet is read at once. It allows for 10,000 rows, the header,
	// and the 1,000 blank rows of a sheet that a person has added.
	maxUnpaged = 11_001
	// maxUnpagedVisible takes its place for the visible sheet of a small table, whose other rows are normally blank.
	// Pages would only cost requests there, for which writers wait if edits are imported.
	maxUnpagedVisible = 65_536

	// pageBytes is the size that a page aims at. It leaves room for longer rows below the bound of 5 MB.
	pageBytes = 3_500_000
	// firstPageRows is the length of a page while the size of the rows is unknown.
	firstPageRows = 500
	maxPageRows   = 30_000

	// maxCommitRows is more rows than one commit can insert or delete.
	maxCommitRows = 4000

	// maxRestarts is how often a read begins again because its pages do not fit together.
	maxRestarts = 5
)

// errLargeTable says that an operation has to be repeated in pages.
var errLargeTable = errors.New("the table is too large for one response")

// errShifted says that rows are not where earlier pages and the queue's tasks put them.
var errShifted = errors.New("rows of the sheet moved while it was read")

func keptShifting(title string) *Error {
	return &Error{Code: CodeConflict, Sheet: title, Err: errShifted}
}

func isLarge(tab *grid.Tab) bool { return tab != nil && tab.Rows > maxUnpaged }

// knownLarge reports whether a sheet was large when this process last saw it.
func (q *Queue) knownLarge(title string) bool { return q.client.Height(title) > maxUnpaged }

// unpaged returns a range that covers all of a sheet unless it is large, which the response then shows. Asking for
// the size first would cost every small table a request.
func unpaged(title string) string { return grid.RowSpan(title, 1, maxUnpaged) }

// unpagedRows returns the height up to which [Queue.wholeTables] reads the sheet at once.
func (r tableRef) unpagedRows() int {
	if r.mirrorsTable {
		return maxUnpagedVisible
	}
	return maxUnpaged
}

// pageSizer converts pageBytes to rows. The API cannot limit a response by its size, so the rows of the previous
// page stand for those of the next. The zero value is usable.
type pageSizer struct {
	rowBytes  int
	firstRows int // how many rows are known to fit the first page
}

func (s *pageSizer) learn(page *grid.Tab, detail grid.Detail) {
	// The estimate falls slowly, because a page may have had only a few short rows.
	s.rowBytes = max(page.RowBytes(detail), s.rowBytes*9/10)
}

func (s *pageSizer) rows() int {
	if s.rowBytes == 0 {
		return max(firstPageRows, s.firstRows)
	}
	return min(max(2, pageBytes/s.rowBytes), maxPageRows)
}

// firstSpans returns at most maxSpans spans, of at most maxRows rows together, that cover the first of rows, and how
// many of those they cover. rows must be sorted and distinct.
func firstSpans(rows []int, maxRows, maxSpans int) (spans rowSpans, covered int) {
	if len(rows) == 0 {
		return nil, 0
	}

	for _, at := range rows[:min(len(rows), maxRows)] {
		last := len(spans) - 1
		if last >= 0 && spans[last][1] == at-1 {
			spans[last][1] = at
		} else if len(spans) < maxSpans {
			spans = append(spans, [2]int{at, at})
		} else {
			break
		}
		covered++
	}

	inOneSpan, _ := slices.BinarySearch(rows, rows[0]+maxRows)
	if inOneSpan > covered {
		return rowSpans{{rows[0], rows[inOneSpan-1]}}, inOneSpan
	}
	return spans, covered
}

// all yields the rows from the top.
func (s rowSpans) all(yield func(int) bool) {
	for _, span := range s {
		for at := span[0]; at <= span[1]; at++ {
			if !yield(at) {
				return
			}
		}
	}
}
