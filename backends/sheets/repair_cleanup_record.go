package sheets

import (
	"slices"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
)

// cleanupRecord is the row of the meta sheet that says what the last cleanup did to the queue. A process
// applies it to its index, because reading all finished rows again would keep its writers waiting.
//
// Nothing relies on the record. The cleanup has read every row, and an index that does not arrive at the
// same digest is dropped. The zero value describes no cleanup.
type cleanupRecord struct {
	// Generation is that of the queue after the cleanup.
	Generation int64 `json:"generation"`
	// Removed, Discarded and Head have the row numbers from before the cleanup.
	Removed   rowSpans `json:"removed,omitempty"`
	Discarded rowSpans `json:"discarded,omitempty"`
	// Digest is that of the rows above Head as the cleanup left them. All of those had ended.
	Head   int    `json:"head,omitempty"`
	Digest string `json:"digest,omitempty"`
}

// maxRecordedSpans keeps a record at about 16 kB, because every read of the queue includes it.
const maxRecordedSpans = 1000

// newCleanupRecord describes the cleanup that follows the commit f. Of all rows, it removes some and
// rewrites others. The record is zero if they are too scattered, or not all above head.
func newCleanupRecord(f fence.State, all []queueRow, head int, removed, rewritten []queueRow) cleanupRecord {
	discarded := slices.DeleteFunc(slices.Clone(rewritten), func(r queueRow) bool { return r.code != string(CodeDiscarded) })
	c := cleanupRecord{Generation: generation(f) + 1, Removed: spansOf(removed), Discarded: spansOf(discarded), Head: head}

	unverifiable := slices.ContainsFunc(slices.Concat(removed, discarded), func(r queueRow) bool { return r.at >= head })
	if unverifiable || len(c.Removed)+len(c.Discarded) > maxRecordedSpans {
		return cleanupRecord{}
	}

	// This is the index that a new process would build. It differs from one that follows the record if,
	// for example, a copy of a removed row stays.
	fresh := newIndex(f.Number, f.Layout, 2)
	for _, r := range all {
		if c.Removed.contains(r.at) {
			continue
		}
		if c.Discarded.contains(r.at) {
			r.discard()
		}
		r.at = c.rowAfter(r.at)
		fresh.extend(2, []queueRow{r})
	}
	c.Digest = fresh.digest(c.rowAfter(head))
	return c
}

// rowAfter returns the number that a row has after the cleanup. For a removed row it is that of the next
// one that stays.
func (c cleanupRecord) rowAfter(at int) int { return at - c.Removed.countAbove(at) }

// matches reports whether x knows the finished rows as the cleanup left them.
func (c cleanupRecord) matches(x *index) bool { return x.digest(c.rowAfter(c.Head)) == c.Digest }

// followCleanupLocked gives st, the result of a survey, what this process knew before the last cleanup.
// It reports false unless only that cleanup has moved rows since.
func (q *Queue) followCleanupLocked(st *state) bool {
	old := q.previous
	if old == nil || old.index.missing() > 2 || !sameFence(old.fence, st.fence) {
		return false
	}

	var c cleanupRecord
	_, invalid := st.meta.load(cleanupKey, &c)
	if invalid != nil || c.Generation != generation(st.fence) || c.Generation != generation(old.fence)+1 {
		return false
	}

	st.unverified = &c
	st.index = old.index.afterCleanup(c, st.fence.Number, st.fence.Layout)
	st.firstRow = c.rowAfter(old.firstRow)
	st.tail = min(c.rowAfter(old.firstUnsettled()+1)-1, st.gridRows) // The load begins here.
	for _, r := range old.rows {
		if !c.Removed.contains(r.at) {
			r.at = c.rowAfter(r.at)
			st.rows = append(st.rows, r)
		}
	}

	// The positions in the tables follow the applied tasks, so none may be gone that was not seen to end.
	if c.Removed.countAbove(old.head()) == c.Removed.countAbove(c.Head) {
		st.places = old.places
	}
	return true
}

// dropPrevious makes the next survey begin without what this process knew before.
func (q *Queue) dropPrevious() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.previous = nil
}

// rowSpans is a set of rows, as the first and last row of each run of neighbours, from the top.
type rowSpans [][2]int

func spansOf(rows []queueRow) rowSpans {
	numbers := make([]int, len(rows))
	for i, r := range rows {
		numbers[i] = r.at
	}
	slices.Sort(numbers)

	var spans rowSpans
	for _, at := range numbers {
		if last := len(spans) - 1; last >= 0 && spans[last][1] == at-1 {
			spans[last][1] = at
		} else {
			spans = append(spans, [2]int{at, at})
		}
	}
	return spans
}

func (s rowSpans) contains(at int) bool {
	i, _ := slices.BinarySearchFunc(s, at, func(span [2]int, at int) int { return span[1] - at })
	return i < len(s) && s[i][0] <= at
}

// countAbove returns how many of the rows have a lower number than at.
func (s rowSpans) countAbove(at int) int {
	n := 0
	for _, span := range s {
		n += max(0, min(at, span[1]+1)-span[0])
	}
	return n
}
