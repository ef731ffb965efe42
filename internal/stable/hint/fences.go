package hint

// FenceRepeater is an engine whose configuration may let it lose a write, and then issue the same fence for another,
// while its callers keep running. A commit from a cached state would pass the check of that fence, and bring the lost
// state back without its rows or entries.
type FenceRepeater interface {
	// MayRepeatFences reports whether that can happen, so that no commit may skip its read. The answer does not change.
	MayRepeatFences() bool
}
