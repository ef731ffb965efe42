package backends

// Comparison is how the view of a key differs from its source. It names entries by their
// identities. For a view of one object it names the key.
type Comparison[ID comparable] struct {
	// Entries is how many entries of the source were compared.
	Entries int
	// Trimmed is how many entries could not be compared because the log has trimmed them.
	Trimmed int
	// Late has the entries that the view does not show yet. They are pending, and nothing is wrong.
	Late []ID
	// Missing has those that the view should show and does not.
	Missing []ID
	// Different has those that the view shows otherwise than this build would.
	Different []ID
	// Orphaned has what the view shows and the source does not have.
	Orphaned []ID
}

// IsRight reports whether nothing is wrong. What is late is not.
func (c Comparison[ID]) IsRight() bool {
	return len(c.Missing)+len(c.Different)+len(c.Orphaned) == 0
}
