package main

import (
	"os"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/memory"
)

func Example() {
	main()
	// Output: projected 0 <nil>
}

func TestAccountsMayShareAnID(t *testing.T) {
	t.Parallel()
	call := write.Provide(memory.NewLogOf[Store]()).Call
	for _, account := range []string{"alice", "bob"} {
		want := Entry{ID: "e1", Account: account, Cents: 5}
		if _, err := call(t.Context(), account, []Entry{want}); err != nil {
			t.Fatal(err)
		}
		if got, _ := statement.Load([2]string{account, "e1"}); got != want {
			t.Errorf("got row %v, want %v", got, want)
		}
	}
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
