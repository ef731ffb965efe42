package projected

import (
	"slices"

	"github.com/goferry/goferry/failure"
)

// pager chooses the page sizes of one projection. If the checkpoint records that an earlier projection has failed
// there (a stall), the first page has one entry, so that the view advances if it can handle any page at all. The
// stall is in the store, which makes this work across restarts and processes.
type pager struct {
	size    int  // the number of entries in the next page
	limit   int  // the most that size grows to; shrink lowers it below the size of a page that has failed
	stalled bool // An earlier projection has failed at this checkpoint.
}

func newPager(stalled bool) pager {
	if stalled {
		return pager{size: 1, limit: pageSize, stalled: true}
	}
	return pager{size: pageSize, limit: pageSize}
}

// grow doubles the page size, up to the limit.
func (p *pager) grow() { p.size = min(2*p.size, p.limit) }

// shouldBisect reports whether a page of several rows was rejected as a whole, with a permanent error for every row.
// A single bad row may have caused that, and halving the page finds it.
func shouldBisect(rowErrs []error) bool {
	notRejected := func(err error) bool { return !failure.IsPermanent(err) }
	return len(rowErrs) >= 2 && !slices.ContainsFunc(rowErrs, notRejected)
}

// bisect makes the next page the first half of a rejected page, whose size was rows. Later pages may grow again.
func (p *pager) bisect(rows int) { p.size = rows / 2 }

// shouldShrink reports whether to continue with smaller pages after a page of size rows has failed with the error
// cause. That requires an earlier projection to have failed at this checkpoint too. A first failure is more likely an
// outage, and immediate retries would only add to the load.
func (p *pager) shouldShrink(rows int, cause error) bool {
	if !p.stalled || rows == 1 {
		return false
	}
	return !failure.IsPermanent(cause) && failure.After(cause) <= 0
}

// shrink limits all further pages to half of a failed page, whose size was rows.
func (p *pager) shrink(rows int) {
	p.size = rows / 2
	p.limit = p.size
}
