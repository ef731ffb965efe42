package report_test

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/internal/assert"
)

func ExampleTables() {
	var t report.Tables
	t.Row("who", "ours").Set("µs", report.Number(12.34))
	t.Row("who", "theirs").Set("rate", report.Number(1234.5))
	t.Row("who", "ours").Set("rate", report.Number(math.Inf(1)))
	t.Row("other", "all").Set("share", report.Number(0.00123))
	fmt.Print(&t)
	// Output:
	// | who    |   µs | rate |
	// |--------|-----:|-----:|
	// | ours   | 12.3 |    - |
	// | theirs |    - | 1234 |
	//
	// | other |  share |
	// |-------|-------:|
	// | all   | 0.0012 |
}

// Publish replaces one part of the page and leaves the rest. Without both markers it changes nothing.
func TestPublish(t *testing.T) {
	t.Parallel()
	const page = "# Title\n<!-- a -->\n%s\n<!-- /a -->\nProse.\n<!-- b -->\nother\n<!-- /b -->\n<!-- open -->\n"
	path := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(path, fmt.Appendf(nil, page, "old"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "a", "open", "missing"} {
		if err := report.Publish(path, name, "new "+name+"\n"); (err == nil) != (name == "a") {
			t.Errorf("%s: got %v", name, err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != fmt.Sprintf(page, "new a") {
		t.Errorf("got %v and the page:\n%s", err, got)
	}
}

func TestPublishNamesOnlyAMachineThatThePageDescribes(t *testing.T) {
	t.Parallel()
	const other = "Machine A has 3 cores (abacus). "
	tests := []struct{ introduction, want string }{
		{other, report.Machine()},
		{other + "Machine B has " + report.Machine() + ".", "machine B"},
		{"The machine has " + report.Machine() + ".", "that machine"},
	}

	for _, test := range tests {
		path := filepath.Join(t.TempDir(), "page.md")
		assert.Must(t, os.WriteFile(path, []byte(test.introduction+"\n<!-- a -->\n<!-- /a -->\n"), 0o644))

		assert.Must(t, report.Publish(path, "a", "Measured on "+report.Machine()))

		got := string(assert.Value(os.ReadFile(path)))
		assert.Equal(t, got, test.introduction+"\n<!-- a -->\nMeasured on "+test.want+"\n<!-- /a -->\n")
	}
}
