//go:build !linux

package sqlite

// certainlyHasName is a shortcut that only Linux needs.
func (heldFile) certainlyHasName() bool { return false }
