package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// A mutant's new lines can use a name that is gone, although its old lines still apply.
func TestMutantsCompile(t *testing.T) {
	t.Parallel()
	root, err := filepath.Abs(repository)
	assert.Must(t, err)

	assert.Must(t, checkCompile(root, filepath.Join(root, ".ci/go.work"), all(t)))
}

func TestAMutantThatOnlyParsesIsReported(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":      "module one\n",
		"one.go":      "package one\n\nimport \"math/bits\"\n\nfunc one() int { n := bits.Len(1); return n }\n",
		"two.go":      "package one\n\nvar two = 2 * one()\n",
		"one_test.go": "package one\n\nvar want = one()\n",
		"one.sql":     "SELECT 1\n",
	} {
		assert.Must(t, os.WriteFile(filepath.Join(root, name), []byte(text), 0o600))
	}

	tests := []struct{ name, file, old, new, want string }{
		{"a name that is gone", "one.go", "return n", "return n + gone", "undefined: gone"},
		{"an unused variable", "one.go", "return n", "return 2", "declared and not used: n"},
		{"an unused import", "one.go", "bits.Len(1)", "2", "imported and not used"},
		{"a wrong argument", "one.go", "Len(1)", "Len(true)", "cannot use true"},
		{"a use in another file", "one.go", "func one", "func uno", "undefined: one"},
		{"a test", "one_test.go", "one()", "gone()", "undefined: gone"},
		{"a new import", "two.go", "var two = 2", "import \"unicode/utf8\"\n\nvar two = utf8.UTFMax", ""},
		{"a rule", "one.go", "return n", "return -n", ""},
		{"a query", "one.sql", "1", "2", ""},
		{"a stale quotation", "one.go", "return m", "return -m", ""},
	}
	var mutants []mutant
	for _, tt := range tests {
		mutants = append(mutants, mutant{name: tt.name, edits: []edit{{tt.file, tt.old, tt.new}}})
	}

	// One call for all shows that no mutant hides another or leaks into it.
	report := fmt.Sprint(checkCompile(root, "off", mutants))
	for _, tt := range tests {
		_, rest, reported := strings.Cut(report, tt.name+": it does not compile: ")
		got, _, _ := strings.Cut(rest, "\n")
		if reported != (tt.want != "") || !strings.Contains(got, tt.want) {
			t.Errorf("%s: want %q, got\n%s", tt.name, tt.want, report)
		}
	}
}
