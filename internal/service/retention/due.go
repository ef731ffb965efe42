package retention

import (
	"math"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/service/envelope"
)

// keepIDs is the cutoff for IDs under a policy that never forgets them.
const keepIDs = math.MinInt64

// cutoffs are the times before which entries, IDs and keys have expired, in Unix microseconds.
type cutoffs struct {
	Entries int64 `json:"entries"`
	IDs     int64 `json:"ids"` // or keepIDs

	// A key is removed if its last entry is older than the time Keys, and its state is finished. Version is the service's
	// Version in the program that judges which states are finished. Keys is zero if no key is removed.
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
		c.Keys = 0 // Two Versions of a service may disagree on which states are finished, so all keys need a new check.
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

	// Whether a key's state is finished is checked only once, in the first pass after the key's last entry has expired.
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

	// The first untrimmed entry has expired. If it is also the log's last entry, it cannot be trimmed. The key then still
	// needs one visit, to remove any state that was kept for the service's previous Version.
	canTrim := log.First < log.Len-1
	newlyExpired := firstTime >= p.Examined.Entries
	return canTrim || newlyExpired
}

// mayHaveExpiredIDs reports whether a visit to a log may find IDs to forget, or trimmed entries that have yet to get a
// stamp (the time by which their ID expires). oldest is the log's oldest trimmed entry, if it has one, and lastTime is
// the time of the log's last entry.
func (w *Worker) mayHaveExpiredIDs(p *progress, oldest durable.StoredEntry, lastTime int64) bool {
	if !oldest.Trimmed || p.Cutoffs.IDs == keepIDs {
		return false
	}

	stamp, stamped := stampOf(oldest)
	if !stamped || w.mayForget(p, oldest.ID, stamp) {
		return true
	}

	// The oldest ID must stay. If it has expired, it stays for a reason of its own, such as a sender that may still
	// repeat it (see [horizon]). Later IDs may then have expired since the last pass, and need a visit.
	return stamp < p.Cutoffs.IDs && lastTime >= p.Examined.IDs
}
