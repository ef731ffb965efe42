package ctl

import (
	"context"
	"encoding/json"
	"net/netip"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
)

// hardKeys are in byte order. The last is not UTF-8.
var hardKeys = []string{
	"", "\x00", "\a\t\x7f", " ", `"a"`, "$(echo x) `echo y` 'z'!", "-json", `CORP\\ann`, `CORP\ann`, `\ud83d\ude00`, "help",
	strings.Repeat("long", 50), "é\u202e", "😀\U000e0001", "\xff",
}

func TestPrintedKeysAreArguments_RoundTrip(t *testing.T) {
	t.Parallel()

	for _, key := range hardKeys {
		inJSON, err := json.Marshal(key)
		assert.Must(t, err)

		forms := []string{quoteKey(key), escape(string(inJSON))}
		if key == "\xff" { // JSON cannot hold it.
			forms = forms[:1]
		}

		for _, printed := range forms {
			if got, ok := unquoteKey(printed); !ok || got != key {
				t.Errorf("%s: got %q, %v, want %q", printed, got, ok, key)
			}
		}
	}

	for _, text := range []string{"a", "'a'", "`a`", `"a`, `"a"... (3 bytes more)`, `"\ud800"`, "\"\xff\""} {
		if got, ok := unquoteKey(text); ok {
			t.Errorf("%q: got the key %q, want none", text, got)
		}
	}
}

// The commands share the parser's help flag, so the tests that run them in this process are not parallel.
func TestPrintedKeysAreArguments_PagesReachEveryKey(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store.db")

	db, err := sqlite.Open(t.Context(), path, sqlite.Config{Durability: sqlite.Relaxed})
	assert.Must(t, err)
	defer db.Close()

	for _, key := range hardKeys {
		_, _, err := db.Kind("odd").CommitLog(t.Context(), key, 0, []byte("state"), []durable.StoredEntry{{ID: "1", Body: []byte("entry")}})
		assert.Must(t, err)
	}

	last := ""

	for _, key := range hardKeys {
		var out, hints strings.Builder

		root := app(nil)
		root.Writer, root.ErrWriter = &out, &hints
		assert.Must(t, root.Run(t.Context(), []string{"ferryctl", "keys", path, "-limit", "1", "-quoted", "-after", last}))

		last = strings.TrimSuffix(out.String(), "\n")
		assert.Equal(t, last, quoteKey(key))
	}
}

// Each K stands for a key, and V for another argument, which stays as it is.
func TestPrintedKeysAreArguments_EveryCommandTakesQuotedKeys(t *testing.T) {
	tests := map[string]string{
		"inspect": "VK", "show": "VK", "timers": "VKK", "retry": "VKK", "unpark": "VKK", "verify": "VKK", "rebuild": "VKK",
		"delete": "VK", "trim": "VKV", "discard": "VVKV", "reject": "VKV",
	}

	for name, positions := range tests {
		line, want := []string{"ferryctl", name, "-quoted"}, []string{}

		for _, position := range positions {
			line = append(line, `"a\\b"`)
			want = append(want, map[rune]string{'K': `a\b`, 'V': `"a\\b"`}[position])
		}

		var got []string

		root := app(nil)
		root.Command(name).Action = func(_ context.Context, cmd *cli.Command) (err error) {
			got, err = arguments(cmd)
			return err
		}

		if err := root.Run(t.Context(), line); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, want)
		}
	}
}

// A shell passes the key of an advised command on, and runs nothing in it.
func TestPrintedKeysAreArguments_AdviceCanBePasted(t *testing.T) {
	t.Parallel()

	assert.Equal(t, shellKey("ann@example.com"), `"ann@example.com"`)
	assert.Equal(t, shellKey("help"), `"help"`)

	for _, key := range hardKeys {
		out, err := exec.CommandContext(t.Context(), "sh", "-c", "printf '%s' "+shellKey(key)).Output()
		assert.Must(t, err)

		got, isQuoted := strings.CutPrefix(string(out), "-quoted")
		if isQuoted {
			got, _ = unquoteKey(got)
		}

		assert.Equal(t, got, key)
	}
}

func TestPrintedKeysAreArguments_FindingsPrintKeysAsTheyAreDecoded(t *testing.T) {
	t.Parallel()

	assert.Equal(t, textOf(time.March), "3")
	assert.Equal(t, textOf(netip.MustParseAddr("::1")), "::1")
	assert.Equal(t, textOf(struct{ N int }{1}), "{1}")
}
