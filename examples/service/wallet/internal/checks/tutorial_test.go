package checks_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/instances"
)

// useCheckout replaces the tutorial's go get, so that it builds against this repository.
const useCheckout = `sed -e 's|^module .*|module wallet|' -e "s|=> ..|=> ${EXAMPLE%/*/*/*}|" "$EXAMPLE/../../go.mod" >go.mod; cp "$EXAMPLE/../../go.sum" .`

// The server gets a free port, and curl takes that from its output. If it never starts, the script ends.
var (
	inFiles    = strings.NewReplacer("localhost:8080", "127.0.0.1:0")
	inCommands = strings.NewReplacer(
		"localhost:8080", `"$(sed -n 's/^listening on //p' wallet.log)"`,
		"curl ", "curl -sS --noproxy '*' ",
		"go mod tidy && ", "",
		"do sleep 1;", "do sleep 0.1; kill -0 $! && [ $((polls += 1)) -lt 1200 ] || { kill $!; exit 1; };")
)

// TestTutorial follows both parts of the tutorial in one empty directory.
func TestTutorial(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a program and starts a PostgreSQL server")
	}
	t.Parallel()

	example, err := filepath.Abs(walletDir)
	assert.Must(t, err)

	server := instances.Postgres(t)
	env := append(os.Environ(), "EXAMPLE="+example, "GOWORK=off", "DATABASE_URL="+server.ConnString("postgres"))

	dir := t.TempDir()
	follow(t, docsDir+"/service/tutorial.md", dir, env)
	follow(t, docsDir+"/service/tutorial-postgres.md", dir, env)
}

// follow saves the files of a page in dir, runs its commands, and compares their output with the page.
func follow(t *testing.T, path, dir string, env []string) {
	page, err := os.ReadFile(path)
	assert.Must(t, err)

	for _, file := range regexp.MustCompile("(?s)`(\\w+\\.go)`:\n\n```go\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		assert.Must(t, os.WriteFile(filepath.Join(dir, file[1]), []byte(inFiles.Replace(file[2])), 0o600))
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
				script.WriteString(inCommands.Replace(command))
			}
		}
	}

	shell := exec.CommandContext(t.Context(), "sh", "-c", script.String())
	shell.Dir, shell.Env, shell.Stderr = dir, env, &stderr

	if got, err := shell.Output(); err != nil || want.Len() == 0 || string(got) != want.String() {
		t.Fatalf("%s: got %q, %v, want %q\n%s", path, got, err, &want, &stderr)
	}
}
