package backends

// Comparison is the difference between a key's view and its source. It lists entries by ID, or the
// key if the view is a single object.
type Comparison[ID comparable] struct {
	// Entries is how many entries of the source were compared.
	Entries int
	// Trimmed is how many entries could not be compared because the log has trimmed them.
	Trimmed int
	// Late lists pending entries, which are not projected yet. They are not damage.
	Late []ID
	// Missing lists entries that count as projected but are not in the view.
	Missing []ID
	// Different lists entries whose rows differ from what this build would write.
	Different []ID
	// Orphaned lists rows that have no entry in the source.
	Orphaned []ID
}

// IsRight reports whether the view is undamaged. It ignores Late.
func (c Comparison[ID]) IsRight() bool {
	return len(c.Missing)+len(c.Different)+len(c.Orphaned) == 0
}
