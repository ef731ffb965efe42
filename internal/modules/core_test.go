package modules_test

import (
	"regexp"
	"strings"
	"testing"
)

// tools matches the packages of the core that no program needs for its writes: those for operators,
// simulations, tests and this repository itself.
var tools = regexp.MustCompile(`/(audit|sim|cmd|storetest|enginetest|servicetest)(/|$)`)

// TestTheCoreNeedsNoOtherModule checks that the other packages of the core import only the standard
// library and one another.
func TestTheCoreNeedsNoOtherModule(t *testing.T) {
	t.Parallel()
	modules, imports := scan(t, "../..")
	core := func(pkg string) bool {
		for module := range modules {
			if module != repository && strings.HasPrefix(pkg+"/", module+"/") {
				return false
			}
		}
		return strings.HasPrefix(pkg+"/", repository+"/") && !tools.MatchString(pkg)
	}
	if !core(repository + "/fold") {
		t.Error("the package fold is not checked")
	}
	for pkg, imported := range imports {
		for _, other := range imported {
			if host, _, _ := strings.Cut(other, "/"); core(pkg) && strings.Contains(host, ".") && !core(other) {
				t.Errorf("%s imports %s", pkg, other)
			}
		}
	}
}
