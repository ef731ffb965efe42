package main

import (
	"log"
	"os"
	"strings"
	"testing"
)

func Example() {
	dir, err := os.MkdirTemp("", "quickstart")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	if err := os.Chdir(dir); err != nil { // Examples run after all tests.
		log.Fatal(err)
	}
	main()
	main()
	// Output:
	// 500 <nil>
	// 500 <nil>
}

func TestREADMEShowsTheProgram(t *testing.T) {
	t.Parallel()
	if !strings.Contains(read(t, "../../README.md"), "```go\n"+read(t, "main.go")+"```\n") {
		t.Error("the README does not show all of main.go")
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
