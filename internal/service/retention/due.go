package retention

import (
	"math"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/envelope"
)

// keepIDs is the cutoff for IDs under a policy that never forgets them.
const keepIDs = math.MinInt64

// cutoffs are the times before which entries, IDs and keys have expired, in Unix microseconds.
type cutoffs struct {
	Entries int64 `json:"entries"`
	IDs     int64 `json:"ids"` // or keepIDs

	// A key is removed if its last entry is before Keys, and its state is finished according to the build with this
	// Version. Keys is zero if keys are kept.
	Keys    int64 `json:"keys,omitempty"`
	Version int   `json:"version,omitempty"`
}

// cutoffsAt returns the cutoffs of the policy at the time now.
func (w *Worker) cutoffsAt(now time.Time) cutoffs {
	c := cutoffs{Entries: now.Add(-w.Entries).UnixMicro(), IDs: keepIDs}
	if w.IDs > 0 {
		c.IDs = now.Add(-w.IDs).UnixMicro()
	}
	if w.Remove != nil {
		c.Keys = c.IDs
		c.Version = w.Version
	}
	return c
}

// earlier returns the earlier of each cutoff of c and other, with the Version of c.
func (c cutoffs) earlier(other cutoffs) cutoffs {
	if c.Version != other.Version {
		c.Keys = 0 // The versions may disagree on which states are finished, so no key counts as examined.
	}

	return cutoffs{
		Entries: min(c.Entries, other.Entries),
		IDs:     min(c.IDs, other.IDs),
		Keys:    min(c.Keys, other.Keys),
		Version: c.Version,
	}
}

// needsVisit reports whether a visit may find work in log, or an error to report.
func (w *Worker) needsVisit(p *progress, log durable.LogSummary) bool {
	firstTime, err := envelope.TimeOf(log.FirstBody)
	lastTime, _ := envelope.TimeOf(log.LastBody)

	// A state is examined only once, in the first pass after the key's last entry has expired.
	keyExpired := lastTime < p.Cutoffs.Keys
	keyExamined := lastTime < p.Cutoffs.earlier(p.Examined).Keys

	switch {
	case keyExpired && !keyExamined:
		return true
	case log.Len < 2:
		return false // The last entry and its ID stay.
	case err != nil:
		return true // The visit reports the entry that it cannot read.
	case w.mayHaveExpiredIDs(p, log.Oldest, lastTime):
		return true
	case firstTime >= p.Cutoffs.Entries:
		return false
	}

	// The first entry has expired. If it is also the last, it stays, but one visit is needed to remove the state of the
	// previous version.
	canTrim := log.First < log.Len-1
	newlyExpired := firstTime >= p.Examined.Entries
	return canTrim || newlyExpired
}

// mayHaveExpiredIDs reports whether a visit may find IDs to forget or to stamp in a log. oldest is the log's oldest
// trimmed entry, if it has one, and lastTime is the time of its last entry.
func (w *Worker) mayHaveExpiredIDs(p *progress, oldest durable.StoredEntry, lastTime int64) bool {
	if !oldest.Trimmed || p.Cutoffs.IDs == keepIDs {
		return false
	}

	stamp, stamped := stampOf(oldest)
	if !stamped || w.mayForget(p, oldest.ID, stamp) {
		return true
	}

	// If a horizon keeps the oldest ID although it has expired, later IDs may have expired since the last pass.
	return stamp < p.Cutoffs.IDs && lastTime >= p.Examined.IDs
}
