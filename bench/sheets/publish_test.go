package sheets_test

import (
	"flag"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/bench/internal/report"
)

var write = flag.Bool("write", false, "update the benchmark page")

var pageMu sync.Mutex // The tests run in parallel.

// publish logs a table. With -write it also puts the rows of some scenarios on the page, between
// the markers of name.
func publish(t *testing.T, name, table string, scenarios ...string) {
	t.Helper()
	t.Log("\n" + table)
	if !*write {
		return
	}
	var kept strings.Builder
	for i, line := range slices.Collect(strings.Lines(table)) {
		if i < 2 || slices.ContainsFunc(scenarios, func(s string) bool { return strings.Contains(line, "| "+s+" |") }) {
			kept.WriteString(line)
		}
	}
	pageMu.Lock()
	defer pageMu.Unlock()
	if err := report.Publish(filepath.Join("..", report.Page), name, kept.String()+"\nMeasured "+time.Now().Format(time.DateOnly)+"."); err != nil {
		t.Fatal(err)
	}
}
