// Package modules says which modules of this repository are released.
package modules

import (
	"regexp"
	"strings"
)

var unpublished = regexp.MustCompile(`/(bench|examples|internal)(/|$)`)

// Published reports whether the module with this path is released. Modules with bench, examples or
// internal in their path are not: they are used only within this repository.
func Published(path string) bool { return !unpublished.MatchString(path) }

// Stable reports whether the internal package with this path is one that published modules may
// import from the core. It may change freely, because users must give all modules one version.
func Stable(path string) bool { return strings.Contains(path, "/goferry/internal/stable/") }
