package retention

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/envelope"
)

// cutoffs are the times before which entries and IDs have expired, in Unix microseconds.
type cutoffs struct {
	Entries int64 `json:"entries"`
	IDs     int64 `json:"ids"` // math.MinInt64 if they are kept
}

func (w *Worker) cutoffsAt(safe time.Time) cutoffs {
	c := cutoffs{Entries: safe.Add(-w.Entries).UnixMicro(), IDs: math.MinInt64}
	if w.IDs > 0 {
		c.IDs = safe.Add(-w.IDs).UnixMicro()
	}
	return c
}

func (c cutoffs) earlier(other cutoffs) cutoffs {
	return cutoffs{Entries: min(c.Entries, other.Entries), IDs: min(c.IDs, other.IDs)}
}

// due reports whether a visit may find work in log, or an error to report.
func (p progress) due(log durable.LogSummary) bool {
	first, err := envelope.TimeOf(log.FirstBody)
	switch stamp := log.Oldest.Body; {
	case log.Len < 2:
		return false
	case err != nil:
		return true
	case log.Oldest.Trimmed && p.Cutoffs.IDs > math.MinInt64 && (len(stamp) != 8 || int64(binary.BigEndian.Uint64(stamp)) < p.Cutoffs.IDs):
		return true
	}
	// The last entry stays, but when it expires one visit removes the state of the previous version.
	return first < p.Cutoffs.Entries && (log.First < log.Len-1 || first >= p.Examined.Entries)
}
