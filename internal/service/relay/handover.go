package relay

import "github.com/goferry/goferry/internal/envelope"

// A relay keeps so many bytes of committed entries at most, and a sixteenth of that for one key.
const maxHanded, maxHandedOfKey = 16 << 20, 1 << 20

// handover keeps the entries that this process has just committed, so that their delivery need not
// read them back. Whatever it drops is read from the store. Relay.mu guards it.
type handover struct {
	tails map[string]tail
	bytes int
}

// tail is the last entries of a log, without gaps.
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

// add extends the tail of key with rows, which are not empty, or replaces it after a gap.
func (h *handover) add(key string, rows []envelope.Row) {
	t := h.take(key)
	if t.end() != rows[0].Pos {
		t = tail{}
	}
	for _, row := range rows {
		t.bytes += len(row.ID) + row.Entry.Size()
	}
	if t.bytes <= min(maxHandedOfKey, maxHanded-h.bytes) {
		t.rows = append(t.rows, rows...)
		h.tails[key], h.bytes = t, h.bytes+t.bytes
	}
}

// take removes the tail of key and returns it.
func (h *handover) take(key string) tail {
	t := h.tails[key]
	delete(h.tails, key)
	h.bytes -= t.bytes
	return t
}

// prune frees the tails that no delivery will use. Age is no reason: if waiting made deliveries more
// expensive, a backlog could sustain itself.
func (h *handover) prune(claims map[string]*claim) {
	for key := range h.tails {
		if c := claims[key]; c == nil || !c.mine || c.failed {
			h.take(key)
		}
	}
}
