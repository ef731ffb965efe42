package fold_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// Libraries embed fold, so it may import only the standard library, failure, callctx and schedule.
func TestImports(t *testing.T) {
	t.Parallel()
	out, err := exec.Command("go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", ".").Output()
	assert.Must(t, err)
	want := []string{"github.com/goferry/goferry/failure", "github.com/goferry/goferry/internal/pipeline/callctx", "github.com/goferry/goferry/schedule", "github.com/goferry/goferry/fold"}
	assert.EqualSlices(t, strings.Fields(string(out)), want)
}
