package main

import (
	"errors"
	"os"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

func Example() {
	main()
	// Output:
	// projected {a 500} <nil> <nil>
	// projected {b 1000} <nil> <nil>
	// projected {a 500} <nil> <nil>
}

func TestREADMEShowsTheProgram(t *testing.T) {
	t.Parallel()
	readme, err := os.ReadFile("../../README.md")
	program, programErr := os.ReadFile("main.go")
	if err := errors.Join(err, programErr); err != nil || !strings.Contains(string(readme), "```go\n"+string(program)+"```\n") {
		t.Errorf("the README does not show all of main.go: %v", err)
	}
}

// openTable stands for the function that opens a table of your own.
func openTable(*testing.T) outbox.Table[Row] { return outbox.InMemory[Row]() }

func TestTheTableUnderRapid(t *testing.T) {
	t.Parallel()
	table := openTable(t)

	kit := sim.ForOutbox(openTable, outbox.Config{}, func(id string) Row { return Row{id, 7} })
	kit.Test(t)

	scenario := sim.Scenario{Writers: []string{"ab", "bc"}, Sweepers: 1, Faults: 2, Crashes: 1}
	rapid.Check(t, func(t *rapid.T) {
		history := kit.Play(table, scenario, func(options []string) int {
			return rapid.IntRange(0, len(options)-1).Draw(t, "next")
		})
		if history.Err != nil {
			t.Log(history)
			t.FailNow()
		}
	})
}
