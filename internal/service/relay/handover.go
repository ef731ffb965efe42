package relay

import "github.com/goferry/goferry/internal/service/envelope"

const (
	// maxHandedBytes limits the size of the committed entries that a relay keeps in memory.
	maxHandedBytes = 16 << 20
	// maxHandedBytesPerKey is the part of maxHandedBytes that one key may use.
	maxHandedBytesPerKey = 1 << 20
)

// handover keeps the entries that this process has just committed, so that their delivery need not
// read them back. Whatever it drops is read from the store. Relay.mu guards it, so the caller of
// each method holds that lock.
type handover struct {
	tails map[string]tail // by key
	bytes int             // the sum over tails
}

// tail holds the last entries of a log, without gaps.
type tail struct {
	rows  []envelope.Row
	bytes int
}

// end returns the offset after t, or 0 if t is empty.
func (t tail) end() int64 {
	if len(t.rows) == 0 {
		return 0
	}
	return t.rows[len(t.rows)-1].Pos + 1
}

// add appends rows, which must not be empty, to the tail of key. After a gap, rows replace the tail. If the result
// would exceed a size limit, the whole tail is dropped.
func (h *handover) add(key string, rows []envelope.Row) {
	t := h.take(key)
	if t.end() != rows[0].Pos {
		t = tail{}
	}

	for _, row := range rows {
		t.bytes += len(row.ID) + row.Entry.Size()
	}
	if t.bytes <= min(maxHandedBytesPerKey, maxHandedBytes-h.bytes) {
		t.rows = append(t.rows, rows...)
		h.tails[key] = t
		h.bytes += t.bytes
	}
}

// take removes the tail of key and returns it. The result is empty if there was none.
func (h *handover) take(key string) tail {
	t := h.tails[key]
	delete(h.tails, key)
	h.bytes -= t.bytes
	return t
}

// prune frees the tails that no delivery will use. It never frees a tail because of its age. Otherwise late deliveries
// would need an extra read, which would slow down a view that is already behind, and could keep it behind.
func (h *handover) prune(claims map[string]*claim) {
	for key := range h.tails {
		if c := claims[key]; c == nil || c.owner != ownerSelf || c.failed {
			h.take(key)
		}
	}
}
