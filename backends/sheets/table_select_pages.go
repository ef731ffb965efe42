package sheets

import (
	"context"
	"errors"
	"slices"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// errNeedsPages says that a selection does not fit one response until more pages have been read.
var errNeedsPages = errors.New("the selected rows changed faster than they could be read")

const (
	// maxDirectRows is how many rows of a large table are read without knowing their size.
	maxDirectRows = 2000
	// maxFinalRows is how many missing rows of a table are left to the last response. That one must be quick, because
	// it is of no use after a commit of this process.
	maxFinalRows = 20
	// maxPagings bounds how often a selection goes back to reading pages.
	maxPagings = 30
)

// read returns the selected rows. All tables are brought to the same commit by one last response. Before that it reads
// those rows of large tables that would not fit it.
func (s *selector) read(ctx context.Context) (rows map[string]Snapshot, err error) {
	for range maxPagings {
		rows, err = patiently(ctx, s.settledAttempt)
		if !errors.Is(err, errNeedsPages) {
			return rows, err
		}
		if err := s.readPages(ctx); err != nil {
			return nil, errorOf(err)
		}
	}
	return nil, &Error{Code: CodeConflict, Err: errNeedsPages}
}

func (s *selector) settledAttempt(ctx context.Context) (rows map[string]Snapshot, err error) {
	err = s.queue.settled(ctx, func(ctx context.Context) (err error) {
		rows, err = s.attempt(ctx)
		return err
	})
	return rows, err
}

func (s *selector) readPages(ctx context.Context) error {
	for _, f := range s.fetches {
		st, err := s.queue.read(ctx)
		if err != nil {
			return err
		}
		if f.whole {
			f.sizer.firstRows = f.large.measured.Load().rowsAt(st)
		}
		if err := s.queue.fetch(ctx, st, f.rowFetch, f.nearlyComplete); err != nil {
			return err
		}
	}
	return nil
}

// selectedFetch is the fetch of one selected table.
type selectedFetch struct {
	*rowFetch
	large *largeTable
	final rowRequest // its part of the last response
}

// nearlyComplete reports whether the rest fits the last response.
func (f *selectedFetch) nearlyComplete() bool {
	return f.places != nil && f.latest != nil && len(f.missing) <= min(maxFinalRows, f.sizer.rows())
}

// fetchOf returns the fetch of a table, or nil if it has none.
func (s *selector) fetchOf(ref tableRef) *selectedFetch {
	for _, f := range s.fetches {
		if f.ref.title == ref.title {
			return f
		}
	}
	return nil
}

// finalRanges returns what the last response must show of a table that is read in pages, or errNeedsPages.
func (s *selector) finalRanges(ref tableRef) ([]string, error) {
	f := s.fetchOf(ref)
	if f == nil {
		f = &selectedFetch{large: s.queue.large.named(ref.name), rowFetch: &rowFetch{
			ref: ref, whole: slices.Contains(s.Tables, ref.name), columns: s.Columns[ref.name], mayWrite: s.Linearizable,
		}}
		s.fetches = append(s.fetches, f)
	}
	if !f.nearlyComplete() {
		return nil, errNeedsPages
	}

	f.final = f.nextRequest()
	return append(f.final.ranges, f.trail.tasksRange(), grid.RowRange(ref.title, 1)), nil
}

// finish returns the table as of st, or nil if the last response did not complete it. No one else may have st yet.
func (f *selectedFetch) finish(st *state, view *grid.View) *table {
	if view.Tabs[f.ref.title] == nil {
		return nil
	}

	page, err := f.trail.pageIn(view, st.fence, f.ref)
	if err == nil {
		err = f.see(page, f.final)
	}
	if mustRestart(err) {
		f.places = nil
	}
	if err != nil || !f.complete {
		return nil
	}

	if f.whole && f.columns == nil {
		f.large.measured.Store(f.measureFirstPage(st))
	}
	st.setPlaces(f.ref.name, f.places)
	return f.table()
}

// fitsDirectRead reports whether the ranges of [places.rowRanges] are short enough for a large table.
func (p *places) fitsDirectRead(ref tableRef) bool {
	return rowSpans(runs(p.around(ref.keys))).countAbove(p.last()) <= maxDirectRows
}

// retryInPages makes the next attempt read a page of each large table first, and reports whether that may help.
// Deletions shorten the grid, and a request for its former end fails. A page finds that out without forgetting the
// positions, which would cost a scan.
func (s *selector) retryInPages(refs []tableRef) bool {
	large := false
	for _, ref := range refs {
		if s.queue.knownLarge(ref.title) {
			s.misses[ref.name] += 2
			large = true
		}
	}

	// If no row was deleted since the previous failure, this one has another cause.
	deleted := 1
	for _, f := range s.fetches {
		f.latest = nil
		if f.places != nil {
			deleted += len(f.places.gone)
		}
	}
	helps := large && deleted != s.deletedAtFailure
	s.deletedAtFailure = deleted
	return helps
}
