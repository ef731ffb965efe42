//go:build !linux || android

package sqlite

// certainlyHasName is a shortcut that only Linux needs. Before version 11, Android kills a process that calls statx.
func (heldFile) certainlyHasName() bool { return false }
