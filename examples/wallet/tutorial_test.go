package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// useCheckout replaces the tutorial's go get, so that it builds against this repository.
const useCheckout = `sed -e 's|^module .*|module wallet|' -e "s|=> ../..|=> ${EXAMPLE%/*/*}|" "$EXAMPLE/go.mod" >go.mod; cp "$EXAMPLE/go.sum" .`

// TestTutorial saves the files of the tutorial in an empty directory, and runs its commands.
func TestTutorial(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a program")
	}
	t.Parallel()
	page, err := os.ReadFile("../../docs/tutorial.md")
	must(t, err)
	dir := t.TempDir()
	for _, file := range regexp.MustCompile("(?s)`(\\w+\\.go)`:\n\n```go\n(.*?)```").FindAllSubmatch(page, -1) {
		must(t, os.WriteFile(filepath.Join(dir, string(file[1])), file[2], 0o600))
	}
	var script, want, stderr strings.Builder
	for _, block := range regexp.MustCompile("(?s)```console\n(.*?)```").FindAllSubmatch(page, -1) {
		for line := range strings.Lines(string(block[1])) {
			switch command, ok := strings.CutPrefix(line, "$ "); {
			case !ok:
				want.WriteString(line)
			case strings.HasPrefix(command, "go get "):
				script.WriteString(useCheckout + "\n")
			default:
				script.WriteString(command)
			}
		}
	}
	example, err := os.Getwd()
	must(t, err)
	shell := exec.CommandContext(t.Context(), "sh", "-c", script.String())
	shell.Dir, shell.Env, shell.Stderr = dir, append(os.Environ(), "EXAMPLE="+example, "GOWORK=off"), &stderr
	if got, err := shell.Output(); err != nil || want.Len() == 0 || string(got) != want.String() {
		t.Errorf("got %q, %v, want %q\n%s", got, err, &want, &stderr)
	}
}
