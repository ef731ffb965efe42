package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/goferry/goferry/sim/internal/explore"
)

// Table is the part of sim/verification-tables.md that begins with Heading. It says what one
// package has explored.
type Table struct {
	Heading string

	mu   sync.Mutex
	rows []Row // guarded by mu; what this run has explored so far
}

// Row is a world that was explored, and what could go wrong in it.
type Row struct {
	Name                                  string
	Faults, Crashes, Cancels, Preemptions int
	explore.Count
}

// Check checks that the documentation has r, or writes it.
func (table *Table) Check(t *testing.T, r Row, write bool) {
	t.Helper()
	table.mu.Lock()
	defer table.mu.Unlock()
	page := filepath.Join("sim", "verification-tables.md")
	for !exists(page) {
		page = filepath.Join("..", page)
	}
	read, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	text := string(read)
	if !write {
		if !strings.Contains(text, r.String()) {
			t.Errorf("%s is out of date: run make tables. It lacks\n%v", page, r)
		}
		return
	}
	table.rows = append(table.rows, r)
	const part = "\n## "
	head, old, _ := strings.Cut(text, part+table.Heading+"\n")
	text = head + part + table.Heading + "\n" + table.text()
	if _, next, more := strings.Cut(old, part); more {
		text += part + next
	}
	if err := os.WriteFile(page, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

func (table *Table) text() string {
	var runs, states int
	var interleavings float64
	var rows []string
	for _, r := range table.rows {
		runs, states, interleavings = runs+r.Runs, states+r.States, interleavings+r.Interleavings
		rows = append(rows, r.String())
	}
	slices.Sort(rows)
	return fmt.Sprintf("\nIn all %d runs, which saw %d states and stand for %.2g interleavings.\n\n", runs, states, interleavings) +
		"| world | faults | crashes | callers leaving | preemptions | runs | states | interleavings |\n" +
		"| --- | --- | --- | --- | --- | --- | --- | --- |\n" + strings.Join(rows, "")
}

// String returns the line of the table.
func (r Row) String() string {
	preemptions := fmt.Sprint(r.Preemptions)
	if r.Preemptions < 0 {
		preemptions = "any number"
	}
	return fmt.Sprintf("| %s | %d | %d | %d | %s | %d | %d | %.3g |\n",
		r.Name, r.Faults, r.Crashes, r.Cancels, preemptions, r.Runs, r.States, r.Interleavings)
}
