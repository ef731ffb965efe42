package report_test

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/goferry/goferry/bench/internal/report"
)

func ExampleTable() {
	fmt.Print(report.Table([]string{"", "time"}, [][]string{{"ours", "1.2 µs"}, {"theirs", "12 ns"}}))
	// Output:
	// |        |   time |
	// |--------|-------:|
	// | ours   | 1.2 µs |
	// | theirs |  12 ns |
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

func TestNumbers(t *testing.T) {
	t.Parallel()
	tests := []struct{ got, want string }{
		{report.Number(0), "0.00"},
		{report.Number(1.234), "1.23"},
		{report.Number(12.34), "12.3"},
		{report.Number(1234.5), "1234"},
		{report.Number(math.Inf(1)), "-"},
		{report.Times(0.5), "0.50x"},
		{report.Duration(999), "999 ns"},
		{report.Duration(1500), "1.50 µs"},
		{report.Duration(25 * time.Millisecond), "25.0 ms"},
		{report.Duration(time.Minute), "60.0 s"},
	}
	for _, tt := range tests {
		if tt.got != tt.want {
			t.Errorf("got %q, want %q", tt.got, tt.want)
		}
	}
}
