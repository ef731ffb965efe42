package sheets

import (
	"context"
	"fmt"
	"slices"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// keyScan reads the key column of a large sheet from the top, a page at a time.
//
// A key that the scan misses is taken for absent, and a pipeline would apply its input again. Pages are not one
// snapshot, so a row can move from the unread part of the sheet into the part that has been read. This is why the
// scan never ends without such a row:
//
//  1. Transactions, of any process, are followed exactly. A page shows the tasks since the previous one, in the same
//     response as its keys. An insert adds its row below all others, where the scan has yet to look. A delete moves
//     the later rows up, and so does its removal from keys. A page counts only if it overlaps the last row of keys
//     after that, so there is no gap.
//  2. Rows that a person deletes or inserts change the height of the grid by more than the tasks explain, or put
//     other keys into the overlap. Either starts the scan again.
//  3. What remains is a permutation, such as a sort, that leaves the overlap alone. The scan has seen as many rows as
//     the sheet has. So for each key that it has missed, it has seen another key twice, or one blank row too many.
//     The closing page therefore reads all blank and repeated rows again, and the scan starts again if one differs.
//     If none does, the sheet has no more rows with distinct keys than the scan has found, and so it found them all.
//
// The third step assumes that the keys which were seen still exist. It does not hold if a person replaces one key
// with another, which [places] cannot detect in a small table either. And if the blank and repeated rows need more
// than one closing page, a row must not move a second time between those.
//
// No tasks describe the changes of a visible sheet, so its grid may grow without an explanation.
type keyScan struct {
	ref    tableRef
	trail  trail
	sizer  pageSizer
	header *grid.Tab // the latest page, nil before the first

	keys      []string // of each row from the first to the last that is in use; "" for the header and for a blank
	through   int      // the last row that was read, which may be below keys
	overlap   int      // how many further rows a page repeats, because transactions are deleting rows
	confirmed int      // the irregular rows up to this one were confirmed by earlier closing pages
	done      bool
}

// scanKeys continues s until it is done. After an error other than [errShifted] it can be continued again. Only
// s.ref must be set.
func (q *Queue) scanKeys(ctx context.Context, s *keyScan) error {
	for restarts := 0; !s.done; {
		if s.header == nil {
			st, err := q.fresh(ctx)
			if err != nil {
				return err
			}
			*s = keyScan{ref: s.ref, trail: trailOf(st), sizer: s.sizer, keys: []string{""}, through: 1}
		}

		err := s.step(ctx, q)
		switch {
		case mustRestart(err):
			s.header = nil
			restarts++
			if restarts > maxRestarts {
				return keptShifting(s.ref.title)
			}
		case err != nil:
			return err
		}
	}
	return nil
}

// step reads one page.
func (s *keyScan) step(ctx context.Context, q *Queue) error {
	request := s.nextRequest()
	page, err := q.nextPage(ctx, s.trail, s.ref, q.client.ReadBulk, request.ranges)
	if err != nil {
		return err
	}
	if drift := s.ref.drift(page.tab); drift != "" {
		return s.fail(drift)
	}
	if s.header == nil {
		s.header, s.trail = page.tab, page.trail
		return nil
	}
	if !s.explains(page) {
		return errShifted
	}

	moved := s.follow(page)
	if page.refusal != nil && moved == 0 {
		return page.refusal
	}
	if page.refusal != nil || request.first > len(s.keys) {
		return nil // The rows have moved past the beginning of the page.
	}

	if err := s.absorb(page.tab, request.first); err != nil {
		return err
	}
	if !request.closing {
		s.sizer.learn(page.tab, grid.Values)
		s.through = request.last
		return nil
	}
	return s.confirm(page.tab, request)
}

// fail returns the error for a damaged sheet, and makes the next call begin at the top.
func (s *keyScan) fail(drift string) error {
	s.header = nil
	return &Error{Code: CodeSchemaDrift, Sheet: s.ref.title, Detail: drift}
}

// keyRequest is what a scan asks for in one page.
type keyRequest struct {
	ranges      []string
	first, last int // the consecutive rows; a closing page has no last one

	closing   bool
	irregular rowSpans // the rows above first that a closing page reads again
	partial   bool     // there are more of those
}

func (s *keyScan) nextRequest() keyRequest {
	if s.header == nil {
		return keyRequest{}
	}

	columns, _, _ := headerOf(s.header)
	keyColumn := columns[s.ref.keyHeader]
	r := keyRequest{first: max(1, len(s.keys)-s.overlap), closing: s.through >= s.header.Rows}
	if !r.closing {
		r.last = s.through + s.sizer.rows()
		r.ranges = []string{grid.ColumnRange(s.ref.title, keyColumn, r.first, r.last)}
		return r
	}

	rows := s.irregularRows(r.first)
	spans, covered := firstSpans(rows, s.sizer.rows(), rangesPerRead(s.ref.title))
	r.irregular, r.partial = spans, covered < len(rows)
	r.ranges = endRanges(s.ref, columns, r.first)
	for _, span := range spans {
		r.ranges = append(r.ranges, grid.ColumnRange(s.ref.title, keyColumn, span[0], span[1]))
	}
	return r
}

// endRanges returns the keys and the versions from a row on. A row that has either is in use.
func endRanges(ref tableRef, columns map[string]int, first int) []string {
	var ranges []string
	for _, header := range []string{ref.keyHeader, versionHeader} {
		if c, ok := columns[header]; ok {
			ranges = append(ranges, grid.ColumnRange(ref.title, c, first, 0))
		}
	}
	return ranges
}

// explains reports whether the tasks of a page account for the shape of its sheet.
func (s *keyScan) explains(page tablePage) bool {
	height := s.header.Rows + page.count(OpInsert) - page.count(OpDelete)
	return sameHeader(s.header, page.tab) && (page.tab.Rows == height || s.ref.visible && page.tab.Rows > height)
}

// sameHeader reports whether two views show the same sheet with the same columns.
func sameHeader(a, b *grid.Tab) bool {
	return a.ID == b.ID && slices.Equal(a.Row(1, a.Width(1)), b.Row(1, b.Width(1)))
}

// follow advances the scan to the commit of a page, and returns how many of its keys were deleted.
func (s *keyScan) follow(page tablePage) int {
	deleted := map[string]bool{}
	for _, r := range page.tasks {
		if r.task.Operation == OpDelete {
			deleted[r.task.KeyValue] = true
		}
	}

	before := len(s.keys)
	s.keys = slices.DeleteFunc(s.keys, func(key string) bool { return deleted[key] })
	moved := before - len(s.keys)

	s.header, s.trail = page.tab, page.trail
	s.through -= moved
	s.confirmed -= moved
	s.overlap = min(max(s.overlap, 2*moved), maxCommitRows)
	return moved
}

// absorb checks the known keys from the row first on, and appends the further ones that tab shows.
func (s *keyScan) absorb(tab *grid.Tab, first int) error {
	columns, _, _ := headerOf(tab)
	last := max(tab.Last(), len(s.keys))
	for at := max(2, first); at <= last; at++ {
		key, ok := ecma.String(tab.At(at, columns[s.ref.keyHeader]))
		switch {
		case !ok && !s.ref.visible:
			return s.fail(fmt.Sprintf("the key in row %d is an error", at))
		case at > len(s.keys):
			s.keys = append(s.keys, key)
		case key != s.keys[at-1]:
			return errShifted
		}
	}
	return nil
}

// confirm compares the irregular rows with a closing page, and ends the scan if the page has them all.
func (s *keyScan) confirm(tab *grid.Tab, r keyRequest) error {
	columns, _, _ := headerOf(tab)
	for _, at := range s.irregularRows(r.first) {
		if !r.irregular.contains(at) {
			if r.partial {
				s.confirmed = at - 1
			}
			return nil
		}
		if key, _ := ecma.String(tab.At(at, columns[s.ref.keyHeader])); key != s.keys[at-1] {
			return errShifted
		}
	}
	s.done = true
	return nil
}

// irregularRows returns the unconfirmed rows above the row end whose key is blank or repeated.
func (s *keyScan) irregularRows(end int) []int {
	counts := make(map[string]int, len(s.keys))
	for _, key := range s.keys {
		counts[key]++
	}

	var rows []int
	for at := max(2, s.confirmed+1); at < end; at++ {
		if key := s.keys[at-1]; key == "" || counts[key] > 1 {
			rows = append(rows, at)
		}
	}
	return rows
}
