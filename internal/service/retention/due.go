package retention

import (
	"math"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/envelope"
)

// cutoffs are the times before which entries and IDs have expired, in Unix microseconds.
type cutoffs struct {
	Entries int64 `json:"entries"`
	IDs     int64 `json:"ids"` // math.MinInt64 if they are kept
	// Keys is the time before which a last entry lets its key be removed, if the state of this Version is
	// finished. It is zero if keys are kept.
	Keys    int64 `json:"keys,omitempty"`
	Version int   `json:"version,omitempty"`
}

func (w *Worker) cutoffsAt(safe time.Time) cutoffs {
	c := cutoffs{Entries: safe.Add(-w.Entries).UnixMicro(), IDs: math.MinInt64}
	if w.IDs > 0 {
		c.IDs = safe.Add(-w.IDs).UnixMicro()
	}
	if w.Remove != nil {
		c.Keys, c.Version = c.IDs, w.Version
	}
	return c
}

func (c cutoffs) earlier(other cutoffs) cutoffs {
	if c.Version != other.Version {
		c.Keys = 0
	}
	return cutoffs{min(c.Entries, other.Entries), min(c.IDs, other.IDs), min(c.Keys, other.Keys), c.Version}
}

// due reports whether a visit may find work in log, or an error to report.
func (w *Worker) due(p *progress, log durable.LogSummary) bool {
	first, err := envelope.TimeOf(log.FirstBody)
	last, _ := envelope.TimeOf(log.LastBody)
	oldest, stamped := stampOf(log.Oldest)
	switch {
	case last < p.Cutoffs.Keys && last >= p.Cutoffs.earlier(p.Examined).Keys: // A state is examined once.
		return true
	case log.Len < 2:
		return false
	case err != nil:
		return true
	case !log.Oldest.Trimmed || p.Cutoffs.IDs == math.MinInt64:
	case !stamped || w.forgets(p, log.Oldest.ID, oldest):
		return true
	case oldest < p.Cutoffs.IDs && last >= p.Examined.IDs: // A horizon keeps that ID, but later ones may have expired.
		return true
	}
	// The last entry stays, but when it expires one visit removes the state of the previous version.
	return first < p.Cutoffs.Entries && (log.First < log.Len-1 || first >= p.Examined.Entries)
}
