package modules_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// The compiler instantiates the methods of a generic type in every package that can reach it, even through the private
// fields of an indirect import. The size of that package's archive shows how much it has compiled.
func TestImportersOfALibraryCompileLittle(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("compiles packages")
	}

	tests := []struct {
		path, fieldType string
		maxKB           int64
	}{
		{"github.com/goferry/goferry/ferry", "*ferry.Ferry[string, input, row]", 350},
		{"github.com/goferry/goferry/outbox", "*outbox.Store[row]", 850},
		{"github.com/goferry/goferry/outbox", "*outbox.Outbox[state, input, row]", 850},
		{"github.com/goferry/goferry", "*goferry.Service[state, input, row]", 1_000},
	}
	for _, test := range tests {
		kB := importerSize(t, test.path, test.fieldType) / 1000
		t.Logf("%s: %d kB", test.fieldType, kB)

		if kB > test.maxKB {
			t.Errorf("%s: got %d kB, want at most %d: a field or a method names a large generic type", test.fieldType, kB, test.maxKB)
		}
	}
}

// importerSize returns the bytes in the archive of a package that indirectly imports a library with such a private field.
func importerSize(t *testing.T, path, fieldType string) int64 {
	const here = "github.com/goferry/goferry/internal/modules/"
	sources := map[string]string{
		"library": fmt.Sprintf(`import %q
			type state struct{ Sum int }
			type input struct{ ID, Key string }
			type row struct{ N, Sum int }
			type Ledger struct{ kept %s }`, path, fieldType),
		"direct":   fmt.Sprintf(`import %q; type Handler struct{ Ledger *library.Ledger }`, here+"library"),
		"indirect": fmt.Sprintf(`import %q; func IsOpen(h direct.Handler) bool { return h.Ledger != nil }`, here+"direct"),
	}

	// An overlay puts the packages into this module, so that they share its build cache.
	dir := t.TempDir()
	files := map[string]string{}
	for name, source := range sources {
		file := filepath.Join(dir, name+".go")
		assert.Must(t, os.WriteFile(file, []byte("package "+name+"\n"+source), 0o600))
		files[filepath.Join(name, name+".go")] = file
	}
	overlay := filepath.Join(dir, "overlay.json")
	assert.Must(t, os.WriteFile(overlay, assert.Value(json.Marshal(map[string]map[string]string{"Replace": files})), 0o600))

	list := exec.CommandContext(t.Context(), "go", "list", "-overlay", overlay, "-export", "-f", "{{.Export}}", here+"indirect")
	list.Stderr = t.Output()
	archive, err := list.Output()
	assert.Must(t, err)

	return assert.Value(os.Stat(strings.TrimSpace(string(archive)))).Size()
}
