// Package demotest is the tests that all examples pass.
package demotest

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/examples/internal/demo"
	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/internal/assert"
)

// Build is what an example gives to [demo.Main].
type Build = func(context.Context, demo.Options) (demo.Parts, error)

// beTheExample makes the test binary run the example with its arguments instead of the tests.
const beTheExample = "GOFERRY_EXAMPLE"

// Main is the TestMain of an example.
func Main(m *testing.M, broken string, build Build) {
	if os.Getenv(beTheExample) != "" {
		demo.Main(broken, build)
	}
	os.Exit(m.Run())
}

// run runs an example in a bubble, where its seconds are over at once, and with the store in
// memory: a file takes real time.
func run(t *testing.T, broken string, build Build, stdin string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	args = append([]string{"-store", "memory", "-seed", "1"}, args...)
	var out, errs bytes.Buffer
	synctest.Test(t, func(t *testing.T) {
		code = demo.Run(t.Context(), args, strings.NewReader(stdin), &out, &errs, broken, build)
	})
	return code, out.String(), errs.String()
}

func wantMatches(t *testing.T, text string, patterns ...string) {
	t.Helper()
	for _, p := range patterns {
		if !regexp.MustCompile("(?m)" + p).MatchString(text) {
			t.Errorf("no match of %q in:\n%s", p, text)
		}
	}
}

// Outage checks that entries come back committed while the view is down, and in the end every view
// equals its record.
func Outage(t *testing.T, broken string, build Build) {
	code, stdout, stderr := run(t, broken, build, "", "-entries", "3000", "-clients", "32", "-keys", "8", "-outage", "2s")
	if code != 0 {
		t.Errorf("got exit code %d:\n%s", code, stderr)
	}
	wantMatches(t, stdout, `^Entries saved +3000$`, `^  in the view at once .* [1-9]\d*$`, inTheViewLater, `^Errors that reached .* \d+$`,
		`^Duplicates .* [1-9]\d*$`, `^Batches +[1-9]`, `^Store errors .* [1-9]\d*$`, `^Sweeper's .* [1-9]\d*$`,
		`^Answers per second +[1-9]\d* at the start, [1-9]`, `^Time to an answer +\S+s median, \S+s p99`, verdict(`\d+`, "3000")+`\n(\n(.*\.go\b.*\n)+)?\z`)
	wantMatches(t, stderr, `\AClients .*\.\nThis run shows .*\.\n\n`, `Phase 1: 32 clients`, "Phase 2: "+broken+" is down for 2s;",
		"Phase 3: "+broken+" is back,", `Phase 4: checking`, `s +\d+ entries saved so far, \d+ of them`)
}

const inTheViewLater = `^  in the view later .* [1-9]\d*$`

// verdict returns the pattern of the verdict of a successful run.
func verdict(accounts, entries string) string {
	return `^OK: nothing was lost or booked twice, and every view matches its account \(accounts: ` + accounts + `, entries: ` + entries + `\)\.$`
}

// Batching checks that the run compares the same entries with and without lanes, but not on a user's input.
// Without lanes, each entry must cost callsPerEntry calls of the store.
func Batching(t *testing.T, broken string, build Build, callsPerEntry int) {
	_, stdout, stderr := run(t, broken, build, "", "-entries", "1200", "-outage", "0")

	wantMatches(t, stdout, `^The same 1000 entries +Store calls +Time$`, `^  without lanes .*\) +\d+ +\S+s$`, `^  with lanes .*\) +\d{3,} +\d+ms$`)
	wantMatches(t, stderr, `Phase 3: what does batching gain`)

	with, without := figure(t, stdout, "with lanes"), figure(t, stdout, "without lanes")
	assert.Equal(t, without, 1000*callsPerEntry)
	if with >= without*2/3 {
		t.Errorf("got %d calls with lanes, want less than two thirds of %d", with, without)
	}

	_, stdout, _ = run(t, broken, build, `{"id":"1","account":"a","cents":5}`, "-input", "-")
	assert.Equal(t, strings.Contains(stdout, "with lanes"), false)
}

// Says checks that the results of a run match pattern.
func Says(t *testing.T, broken string, build Build, pattern string) {
	_, stdout, _ := run(t, broken, build, "", "-entries", "10")
	wantMatches(t, stdout, pattern)
}

// Copyable checks that main.go uses no internal package.
func Copyable(t *testing.T) {
	source, err := os.ReadFile("main.go")
	assert.Must(t, err)

	uses := regexp.MustCompile(`internal/\w+|demo\.[A-Z]\w*`).FindAllString(string(source), -1)
	assert.EqualSlices(t, uses, nil)
}

// WrongView checks that a view which differs from its record is found, and the program says so.
func WrongView(t *testing.T, broken string, build Build) {
	wantFound(t, broken, build, func(parts *demo.Parts) {
		check := parts.Check
		parts.Check = func(ctx context.Context, account string, now ledger.Statement, told *ledger.Audit) error {
			now.Cents++
			return check(ctx, account, now, told)
		}
	}, `the view shows`)
}

// firstID is the identity of the first generated entry.
const firstID = "1-0"

// Lost checks that an entry is found that was acknowledged and never written.
func Lost(t *testing.T, broken string, build Build) {
	wantFound(t, broken, build, func(parts *demo.Parts) {
		submit := parts.Submit
		parts.Submit = func(ctx context.Context, entry ledger.Entry) (outcome demo.Outcome, err error) {
			if entry.ID == firstID {
				return outcome, nil
			}
			return submit(ctx, entry)
		}
	}, `were both booked as number 0: one is lost|account with 0 entries: it is lost`)
}

// Doubled checks that an entry is found that was written once more under another identity.
func Doubled(t *testing.T, broken string, build Build) {
	wantFound(t, broken, build, func(parts *demo.Parts) {
		submit := parts.Submit
		parts.Submit = func(ctx context.Context, entry ledger.Entry) (demo.Outcome, error) {
			if entry.ID == firstID {
				again := entry
				again.ID += " again"
				if outcome, err := submit(ctx, again); err != nil {
					return outcome, err
				}
			}
			return submit(ctx, entry)
		}
	}, `some are booked twice`)
}

// wantFound runs an example that spoil has made wrong, and wants it to say what is wrong.
func wantFound(t *testing.T, broken string, build Build, spoil func(*demo.Parts), want string) {
	t.Helper()
	wrong := func(ctx context.Context, o demo.Options) (demo.Parts, error) {
		parts, err := build(ctx, o)
		spoil(&parts)
		return parts, err
	}
	code, stdout, stderr := run(t, broken, wrong, "", "-entries", "100")
	if code != 1 || strings.Contains(stdout, "OK:") {
		t.Errorf("got exit code %d, want 1:\n%s", code, stdout)
	}
	wantMatches(t, stderr, `^FAILED: account account-\d+: .*(`+want+`)`)
}

// Input checks that entries are read as JSON lines, that a bad line is told by its number, and that
// the others are written.
func Input(t *testing.T, broken string, build Build) {
	stdin := "\ufeff" + `{"id":"1","account":"a","cents":5}
{"id":"2","account":"b","cents":"secret"}

{"id":"3","account":"a"
{"id":"","account":"a"}
{"id":"5"}
{"id":"6","account":"a","cents":0}
{"id":"7","account":"a","amount":500}
{"id":"8","account":"a","cents":null}
[]
{"account":"a","cents":1,"id":"` + "\xe9" + `"}`
	code, stdout, stderr := run(t, broken, build, stdin, "-input", "-")
	if code != 2 {
		t.Errorf("got exit code %d, want 2:\n%s", code, stderr)
	}
	wantMatches(t, stdout, verdict("1", "2"))
	wantMatches(t, stderr, `^line 2: the field cents cannot be a string$`, `^line 4: not JSON from its byte \d+ on$`,
		`^line 5: the field id is missing or empty$`, `^line 6: the field account is missing or empty$`,
		`^line 8: the field cents is missing or null$`, `^line 9: the field cents is missing or null$`,
		`^line 10: not a JSON object$`, `^line 11: not UTF-8`, `^8 lines were left out$`)
	if strings.Contains(stderr, "secret") {
		t.Errorf("a line is quoted:\n%s", stderr)
	}
}

// BadOptions checks that what cannot be used is told and that nothing is run.
func BadOptions(t *testing.T, broken string, build Build) {
	tests := []struct {
		args []string
		code int
		want string
	}{
		{[]string{"-clients", "0"}, 2, "must be positive"},
		{[]string{"-outage", "-1s"}, 2, "nothing else negative"},
		{[]string{"-frobnicate"}, 2, "not defined"},
		{[]string{"left", "over"}, 2, "left"},
		{[]string{"-input", "no/such/file"}, 2, "no such file"},
		{[]string{"-store", "floppy"}, 1, "want sqlite, sqlite:FILE or memory"},
	}
	for _, tt := range tests {
		code, stdout, stderr := run(t, broken, build, "", tt.args...)
		if code != tt.code || !strings.Contains(stderr, tt.want) || stdout != "" {
			t.Errorf("%q: got exit code %d, %q and %q, want %d and %q", tt.args, code, stdout, stderr, tt.code, tt.want)
		}
	}
}

// Killed checks that a process which is killed in the outage leaves records that the next one
// finishes.
func Killed(t *testing.T) {
	args := []string{"-store", "sqlite:" + filepath.Join(t.TempDir(), "ledger"), "-seed", "1", "-entries", "1500", "-think", "1ms", "-outage", "300ms"}
	first := example(t, args)
	stderr, err := first.StderrPipe()
	assert.Must(t, err)
	assert.Must(t, first.Start())
	lines := bufio.NewScanner(stderr)
	for lines.Scan() && !strings.Contains(lines.Text(), "is down") {
	}
	assert.Must(t, first.Process.Kill())
	_, _ = io.Copy(io.Discard, stderr)
	if err := first.Wait(); err == nil {
		t.Fatal("the first process ended before it was killed")
	}
	out, err := example(t, args).CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	wantMatches(t, string(out), verdict(`\d+`, "1500"))
}

// Temporary checks that the entries are kept in a file if nothing else is said, and that it is
// removed in the end.
func Temporary(t *testing.T) {
	dir := t.TempDir()
	cmd := example(t, []string{"-input", "-", "-outage", "0"})
	cmd.Env = append(cmd.Env, "TMPDIR="+dir)
	stdin, inErr := cmd.StdinPipe()
	stderr, errsErr := cmd.StderrPipe()
	assert.Must(t, errors.Join(inErr, errsErr, cmd.Start()))
	lines := bufio.NewScanner(stderr)
	for lines.Scan() && !strings.Contains(lines.Text(), "the store is SQLite, in a temporary file") {
	}
	if files, err := filepath.Glob(dir + "/*/ledger"); err != nil || len(files) != 1 {
		t.Errorf("got the files %v, %v while it runs, want one", files, err)
	}
	_, inErr = io.WriteString(stdin, `{"id":"1","account":"a","cents":5}`)
	inErr = errors.Join(inErr, stdin.Close())
	said, errsErr := io.ReadAll(stderr)
	if err := errors.Join(inErr, errsErr, cmd.Wait()); err != nil {
		t.Errorf("%v:\n%s", err, said)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("got %v, %v left, want nothing", left, err)
	}
}

func example(t *testing.T, args []string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	assert.Must(t, err)
	cmd := exec.CommandContext(t.Context(), self, args...)
	cmd.Env = append(os.Environ(), beTheExample+"=1")
	return cmd
}

// Sheets checks that an example runs on the fake of Google Sheets, through an outage of its view.
func Sheets(t *testing.T, broken string, build Build) {
	code, stdout, stderr := run(t, broken, build, "", "-store", "sheets", "-entries", "60", "-keys", "4")
	if code != 0 {
		t.Errorf("got exit code %d:\n%s", code, stderr)
	}
	wantMatches(t, stdout, inTheViewLater, verdict("4", "60"))
}
