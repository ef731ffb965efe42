package projected

import (
	"slices"

	"github.com/goferry/goferry/failure"
)

// pager chooses the page sizes of one projection. A view that has stalled starts with one entry, so
// it advances if it can handle any page at all. The stall is in the store, which makes this work
// across restarts and processes.
type pager struct {
	size    int  // of the next page
	limit   int  // below the size of a page that has failed
	stalled bool // An earlier projection has failed at this checkpoint.
}

func newPager(stalled bool) pager {
	if stalled {
		return pager{size: 1, limit: pageSize, stalled: true}
	}
	return pager{size: pageSize, limit: pageSize}
}

func (p *pager) grow() { p.size = min(2*p.size, p.limit) }

// bisect reports whether a page was rejected as a whole, possibly because of a single row. If so,
// the next page is its first half.
func (p *pager) bisect(refused []error) bool {
	if len(refused) < 2 || slices.ContainsFunc(refused, func(err error) bool { return !failure.IsPermanent(err) }) {
		return false
	}
	p.size = len(refused) / 2
	return true
}

// shrink reports whether to continue with smaller pages after one of so many rows has failed. A
// first failure is more likely an outage, which immediate retries would only add to.
func (p *pager) shrink(rows int, cause error) bool {
	if !p.stalled || rows == 1 || failure.IsPermanent(cause) || failure.After(cause) > 0 {
		return false
	}
	p.size, p.limit = rows/2, rows/2
	return true
}
