package main

import (
	"errors"
	"os"
	"strings"
	"testing"
)

func Example() {
	main()
	// Output:
	// ann 1 projected <nil>
	// bob 2 projected <nil>
	// ann 1 projected <nil>
}

func TestREADMEShowsTheProgram(t *testing.T) {
	t.Parallel()
	readme, err := os.ReadFile("../../README.md")
	program, programErr := os.ReadFile("main.go")
	if err := errors.Join(err, programErr); err != nil || !strings.Contains(string(readme), "```go\n"+string(program)+"```\n") {
		t.Errorf("the README does not show all of main.go: %v", err)
	}
}
