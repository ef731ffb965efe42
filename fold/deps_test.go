package fold_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Libraries embed fold, so it may import only the standard library, failure, callctx and schedule.
func TestImports(t *testing.T) {
	t.Parallel()
	out, err := exec.Command("go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"github.com/goferry/goferry/failure", "github.com/goferry/goferry/internal/callctx", "github.com/goferry/goferry/schedule", "github.com/goferry/goferry/fold"}
	if got := strings.Fields(string(out)); !slices.Equal(got, want) {
		t.Errorf("got dependencies %q, want %q", got, want)
	}
}
