package sheets_test

import (
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/goferry/goferry/bench/internal/report"
)

var write = flag.Bool("write", false, "update the benchmark page")

var pageMu sync.Mutex // The tests run in parallel.

// publish logs a table. With -write it also puts the rows of some scenarios on the page, between
// the markers of name. The scenario is the second column.
func publish(t *testing.T, name string, header []string, rows [][]string, scenarios ...string) {
	t.Helper()
	t.Log("\n" + report.Table(header, rows))
	if !*write {
		return
	}
	kept := slices.DeleteFunc(rows, func(cells []string) bool { return !slices.Contains(scenarios, cells[1]) })
	pageMu.Lock()
	defer pageMu.Unlock()
	if err := report.Publish(filepath.Join("../..", report.Readme), name, report.Table(header, kept)+"\nMeasured at "+report.Commit()+"."); err != nil {
		t.Fatal(err)
	}
}

// row formats the cells of a table, which format separates with "|".
func row(format string, args ...any) []string {
	return strings.Split(fmt.Sprintf(format, args...), "|")
}
