package sheets

import (
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// measureLifetime is how long a pageMeasure is used. It limits the harm of changes that no new task shows, such as
// manual edits: a page that has become too large to arrive is not asked for again and again.
const measureLifetime = 5 * time.Minute

// pageMeasure is what a read of a whole table has learned about the size of its rows. It saves the next such read the
// short first page. It is not changed once it is made.
type pageMeasure struct {
	rows    int   // how many rows from the top fit a page
	settled int64 // the tasks up to this sequence number had ended
	takenAt time.Time
}

// measureFirstPage measures the rows of a complete fetch of a whole table, which are those of st. An average would not
// do, because the long rows may all be at the top.
func (f *rowFetch) measureFirstPage(st *state) *pageMeasure {
	m := &pageMeasure{rows: maxPageRows, settled: st.settled(), takenAt: time.Now()}

	size := 0
	for i := range min(f.places.last()-1, maxPageRows) {
		size += grid.ResponseBytes(f.rows[f.places.key(2+i)], grid.Values)
		if size > pageBytes {
			m.rows = i
			break
		}
	}
	return m
}

// rowsAt returns how many rows from the top fit a page at the commit of st, or 0 if that is unknown. m may be nil.
//
// Each task may have brought one row of any size into that page. The measure holds while there are no more of those
// than a page without a measure has.
func (m *pageMeasure) rowsAt(st *state) int {
	if m == nil || st.counter-m.settled > firstPageRows || time.Since(m.takenAt) > measureLifetime {
		return 0
	}
	return m.rows
}
