package backends

import "time"

// Lag says how far a view is behind. A store reports it without reading bodies or entries, so any
// process can ask, even one that projects nothing.
type Lag struct {
	// Pending is the number of keys with unprojected entries that are not parked.
	Pending int64
	// Age is how long the oldest of these keys has been pending, or 0 if there is none. For a view
	// of logs it is an estimate, because entries have no timestamps: it falls only when the view
	// reaches the end of the log as a projection read it, and no skipped entry awaits a retry.
	//
	// PostgreSQL measures it with the server's clock. Elsewhere it is the time since the commit, by
	// the clocks of the committing process and this one, and never negative. An unparked key counts
	// from when it was unparked.
	Age time.Duration
	// Parked is the number of parked records, or of logs with a parked entry. Sweepers no longer
	// retry those. A log that also has other unprojected entries counts in Pending too.
	Parked int64
	// Entries is the backlog of a view of logs: the unprojected entries of the pending keys,
	// including skipped ones. It is 0 for records.
	Entries int64
}
