package hint

// ShortLog is the greatest length of a short log, counting trimmed and forgotten entries. Round trips dominate the
// cost of expiring or deleting such a log, so engines do that for many of them at once.
const ShortLog = 32

// SharedExpirer is an engine in which concurrent calls of Identities, ExpireLog and DeleteLog for short logs share
// round trips, as commits do. Retention can then visit many short logs at once without using up its connections.
//
// SQLite is not one. It has a single writer, so commits would wait for the cleanups of all those logs.
type SharedExpirer interface {
	// SharesExpiry does nothing. It only marks the engine.
	SharesExpiry()
}
