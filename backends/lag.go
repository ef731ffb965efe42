package backends

import "time"

// Lag says how late a view is. A store tells it without reading what it keeps, so any process can
// ask for it, also one that projects nothing.
type Lag struct {
	// Pending is the number of keys of which the view lacks something, without those that are
	// parked.
	Pending int64
	// Age is for how long it has, for the key that has waited longest, and 0 if there is none. For
	// a view of logs it is an estimate, because entries have no timestamps: it falls only when the
	// view reaches the end of the log as a projection read it, and no skipped entry awaits a retry.
	//
	// PostgreSQL measures it with the clock of the server. Elsewhere it is the time since the
	// commit, by the clocks of the process that committed and of this one, and never negative. A key
	// that was parked counts from the moment when it was listed again.
	Age time.Duration
	// Parked is the number of keys that were given up: of which the view lacks something that no
	// sweeper tries to show any more.
	Parked int64
	// Entries is the backlog of a view of logs: how many entries of the pending keys it lacks,
	// including skipped ones. It is 0 for records.
	Entries int64
}
