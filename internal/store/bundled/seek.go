package bundled

// Seeker is an engine whose ListLogs has a fixed order, in which keys with a common prefix are adjacent.
// A page of a service's keys then need not list all of them.
type Seeker interface {
	// SeekLogs returns a cursor for ListLogs. If after is empty, the listing begins at the first key with
	// prefix. Otherwise it begins at the key that follows after, which has the prefix and need not exist.
	//
	// prefix is UTF-8 without NUL. So is after, unless it is a key that the engine has listed.
	SeekLogs(prefix, after string) (from string)
}
