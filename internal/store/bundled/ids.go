package bundled

// IDChecker is an engine whose records can hold an ID that its rows cannot have.
type IDChecker interface {
	// CheckIDs returns a permanent refusal if no row of key can have one of ids. It sends no request if they fit.
	CheckIDs(key string, ids []string) error
}
