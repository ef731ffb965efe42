package sim_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim"
)

// isFailing is set in a process whose test is meant to fail.
const isFailing = "GOFERRY_SIM_FAILING"

// failElsewhere runs the test in another process until its first failure. Its files go to a temporary directory.
func failElsewhere(t *testing.T, flags ...string) (said string, err error) {
	t.Helper()
	binary, err := os.Executable()
	assert.Must(t, err)

	run := "-test.run=^" + strings.ReplaceAll(t.Name(), "/", "$/^") + "$"
	cmd := exec.CommandContext(t.Context(), binary, append(flags, run, "-test.failfast")...)
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), isFailing+"=yes", "TMPDIR="+cmd.Dir)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// purseWithoutView returns the kit of a purse whose view is empty whenever isLost says so.
func purseWithoutView(isLost func(store *purse, key string) bool) (*purse, *sim.ContractKit[*purse]) {
	store, kit := newPurse()
	kit.View = func(store *purse, ctx context.Context, key string) ([]string, error) {
		view, _, err := store.View(ctx, key)
		if isLost(store, key) {
			return nil, nil
		}
		return view, err
	}
	return store, kit
}

func TestPlayShowsAFailureOfSomeKeys(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("it starts four processes")
	}

	tests := []struct {
		name, keys string
		newStores  bool
	}{
		{"one key", "purse 3", false},
		{"two keys in a row", "purse [34]", false},
		{"every other key", `purse \d*[13579]`, false},
		{"one key in new stores", "purse 3", true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				bad := regexp.MustCompile(test.keys + "$")
				store, kit := purseWithoutView(func(_ *purse, key string) bool { return bad.MatchString(key) })
				rapid.Check(t, func(t *rapid.T) {
					if test.newStores {
						store, _ = newPurse()
					}
					playProperty(kit.Play, store, sim.Scenario{Writers: []string{"a", "b"}, Retries: 1, Faults: 1})(t)
				})
				return
			}

			said, err := failElsewhere(t, "-rapid.seed=1")
			if err == nil || strings.Contains(said, "flaky") || !regexp.MustCompile(`The key is "`+test.keys+`"`).MatchString(said) {
				t.Errorf("got %v, want the history of such a key:\n%s", err, said)
			}
		})
	}
}

func TestPlayRepeatsOnlyTheSameFailure(t *testing.T) {
	t.Parallel()
	var broken *purse
	store, kit := purseWithoutView(func(store *purse, _ string) bool { return store == broken })
	other, _ := newPurse()
	prefix := "a"
	kit.Input = func(_ string, n int) string { return fmt.Sprint(prefix, n) }

	fails := func(store *purse, inputs string, steps ...string) bool {
		return kit.Play(store, sim.Scenario{Writers: []string{inputs}, Faults: 1}, sim.Script(steps...)).Err != nil
	}

	rapid.Map(rapid.Bool(), func(bool) bool { // This runs once, inside rapid.
		broken = store
		assert.Equal(t, fails(store, "a"), true)

		broken = nil
		assert.Equal(t, fails(store, "a"), true)
		assert.Equal(t, fails(store, "ab"), false)
		assert.Equal(t, fails(store, "a", "w1 commit refused"), false)
		assert.Equal(t, fails(other, "a"), false)
		assert.Equal(t, fails(other, "a"), false) // Now it has the key of the failure.

		prefix = "b"
		assert.Equal(t, fails(store, "a"), false)
		return true
	}).Example(1)

	prefix = "a"
	assert.Equal(t, fails(store, "a"), false)
}
