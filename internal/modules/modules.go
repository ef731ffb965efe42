// Package modules says which modules of this repository are released.
package modules

import "regexp"

var unpublished = regexp.MustCompile(`/(bench|examples|internal)(/|$)`)

// Published reports whether the module with this path is released. Modules with bench, examples or
// internal in their path are not: they are used only within this repository.
func Published(path string) bool { return !unpublished.MatchString(path) }
