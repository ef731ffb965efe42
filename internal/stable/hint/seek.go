package hint

// Seeker is an engine whose ListLogs has a fixed order, in which keys with a common prefix are adjacent.
// A page of a service's keys then need not list all of them.
type Seeker interface {
	// SeekLogs returns the cursor of ListLogs for the first key with prefix or, unless after is empty, for
	// the key that follows it. after has prefix, and need not exist. prefix is UTF-8 without NUL, and so is
	// after unless the engine has listed it.
	SeekLogs(prefix, after string) (from string)
}
