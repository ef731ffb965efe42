package main

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/internal/assert"
)

func TestTheProgramNeedsNoAccount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		assert.Must(t, run(t.Context(), nil))
	})
}

func TestTheGuideShowsTheProgram(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../../docs/sheets.md")
	assert.Must(t, err)
	program, err := os.ReadFile("main.go")
	assert.Must(t, err)

	if !strings.Contains(string(guide), "```go\n"+string(program)+"```\n") {
		t.Error("the guide does not show all of main.go")
	}
}
