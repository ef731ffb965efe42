package sheets_test

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

var write = flag.Bool("write", false, "write the tables, with date and commit, to the documentation")

// benchmarks is the page with the tables, relative to the root of the repository.
const benchmarks = "docs/benchmarks-sheets.md"

var (
	documents sync.Mutex // held by who writes to one of the files
	dateLine  = regexp.MustCompile(`(?m)^- Date: .*$`)
)

// publish logs a table with its date and commit. With -write it also replaces the table in file that
// has the same header, so that no figure is copied by hand.
func publish(t *testing.T, file, table string) {
	t.Helper()
	commit, err := exec.Command("git", "rev-parse", "--short", "HEAD").Output()
	if err != nil {
		t.Logf("the commit is not known: %v", err) // As in a copy without its history.
	}
	date := "- Date: " + time.Now().Format(time.DateOnly) + ", commit " + strings.TrimSpace(string(commit))
	t.Log("\n" + date + "\n\n" + table)
	if !*write {
		return
	}
	documents.Lock()
	defer documents.Unlock()
	path := filepath.Join("..", "..", file)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	header, _, _ := strings.Cut(table, "\n")
	before, after, found := strings.Cut(dateLine.ReplaceAllLiteralString(string(text), date), header+"\n")
	if !found {
		t.Fatalf("%s has no table with the header %s", file, header)
	}
	for strings.HasPrefix(after, "|") {
		_, after, _ = strings.Cut(after, "\n")
	}
	if err := os.WriteFile(path, []byte(before+table+after), 0o644); err != nil {
		t.Fatal(err)
	}
}
