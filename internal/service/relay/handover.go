package relay

import (
	"time"

	"github.com/goferry/goferry/internal/envelope"
)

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

// stale reports whether t is empty, or so old that another process may soon take its key over. The
// age counts from before the commit, whose reply may have been late.
func (t tail) stale() bool {
	return len(t.rows) == 0 || time.Since(time.UnixMicro(t.rows[0].Entry.Time)) >= heartbeat
}

func (t tail) end() int64 { return t.rows[len(t.rows)-1].Pos + 1 }

// add extends the tail of key with rows, which are not empty, or replaces it after a gap.
func (h *handover) add(key string, rows []envelope.Row) {
	t := h.take(key)
	if t.stale() || t.end() != rows[0].Pos {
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

// expire frees the tails of keys whose deliveries hang or fail.
func (h *handover) expire() {
	for key, t := range h.tails {
		if t.stale() {
			h.take(key)
		}
	}
}
