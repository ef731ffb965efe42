package service

import (
	"sync/atomic"

	"github.com/goferry/goferry/internal/envelope"
)

// answers counts what callers have been told, for [Pipeline].Commands.
type answers struct {
	accepted, rejected, duplicate atomic.Uint64
}

// count records that r was answered with row. A request that finds its own entry after a lost reply
// is not a duplicate, because its caller has sent it only once.
func (a *answers) count(r request, row envelope.Row) {
	switch {
	case row.Trimmed || !r.staged.made(row):
		a.duplicate.Add(1)
	case row.Entry.Rejection != "":
		a.rejected.Add(1)
	default:
		a.accepted.Add(1)
	}
}

func (a *answers) totals() (accepted, rejected, duplicate uint64) {
	return a.accepted.Load(), a.rejected.Load(), a.duplicate.Load()
}

// staging is what the attempts of a caller's request leave behind: see [request].staged.
type staging struct {
	atomic.Bool
	offset, time atomic.Int64 // of the entry that the last attempt has made
}

func (s *staging) note(row envelope.Row) {
	s.offset.Store(row.Pos)
	s.time.Store(row.Entry.Time)
}

// made reports whether row is the request's own. The flag cannot tell, because an attempt that skips
// its read also makes an entry for a duplicate.
func (s *staging) made(row envelope.Row) bool {
	return s.offset.Load() == row.Pos && s.time.Load() == row.Entry.Time
}
