package sim

import (
	"context"
	"iter"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim/internal/kit"
)

// A process that no test has started has no keys to write to.
func TestWriteForeverNeedsATest(t *testing.T) {
	t.Parallel()
	kit := ForFold(contractFold[rowStore]())
	for _, want := range []string{
		"sim: field Kit.Failure is nil\nfield Kit.Key is nil\nfield Kit.Input is nil\nfield Kit.Log is nil",
		"sim: WriteForever must run in a process that Kit.Test started with Kit.Child.Start, with the environment of its command: ",
	} {
		if err := kit.WriteForever(nil); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want %s...", err, want)
		}
		fillIn(kit, nil, nil)
	}
}

// acknowledges is a process that acknowledges the inputs 0 to 9 for each of its four keys, again and
// again until it is killed.
const acknowledges = `test -n "$` + firstKey + `" || exit 1
while :; do for n in 0 1 2 3 4 5 6 7 8 9; do for key in 0 1 2 3; do echo "sim: acknowledged $key $n true"; done; done; sleep 0.002; done`

// holding returns a store that holds so many inputs for every key.
func holding(inputs int) *kit.Store {
	all := make([]any, inputs)
	for n := range all {
		all[n] = n
	}
	ids := func(any) []any { return all }
	return &kit.Store{
		ID:          func(_ any, n int) any { return n },
		Read:        func(context.Context, any) (any, error) { return nil, nil },
		View:        func(context.Context, any) ([]any, error) { return all, nil },
		PendingKeys: func(context.Context) iter.Seq2[any, error] { return func(func(any, error) bool) {} },
		Log:         ids, Want: ids, Pending: func(any) bool { return false },
		Resume: func(kit.Do, schedule.Schedule, context.Context, any) (map[any]error, error) { return nil, nil },
	}
}

const killsChildren = "GOFERRY_SIM_KILLS_CHILDREN"

// TestKills runs itself in another process, where children are killed that leave more or less than they
// acknowledged, or do not what a child has to do.
func TestKills(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		child  string // a program for sh
		holds  int
		failed bool
		says   string // a regular expression
	}{
		{"all is there", acknowledges, 10, false, `(?s)/kill_1\n.*/kill_20\n.*/all_together\n.* [1-9]\d* acknowledgements before 20 kills, seed 7`},
		{"more is there", acknowledges, 12, false, `acknowledgements before 20 kills, seed 7`},
		{"nothing is there", acknowledges, 0, true, `law "what was answered is there after reopening" broken: input 0 for the key '\\x00' was acknowledged`},
		{"it ends", `echo too early >&2; exit 3`, 10, true, `sim: the process ended by itself \(exit status 3\):\n *too early`},
		{"there is none", "", 10, true, `sim: fork/exec /no/such/program: no such file`},
		{"it babbles", `while :; do echo "` + ackPrefix + `nothing"; sleep 0.002; done`, 10, true, `sim: "nothing" is not an acknowledgement`},
	}
	if os.Getenv(killsChildren) != "" {
		for _, test := range tests {
			t.Run(test.name, func(t *testing.T) {
				keys, dirs, looks := 0, map[string]bool{}, 0
				var last map[any]bool // The keys that were read in the last look.
				f := faults{seed: 7, newKey: func() (int, any) { keys++; return keys - 1, keys - 1 }}
				f.child.Start = func(_ *testing.T, dir string) *exec.Cmd {
					dirs[dir] = true
					if test.child == "" {
						return exec.Command("/no/such/program")
					}
					return exec.Command("sh", "-c", test.child)
				}
				f.child.Open = func(_ *testing.T, dir string) *kit.Store {
					looks++
					dirs[dir], last = true, map[any]bool{}
					store := holding(test.holds)
					store.Read = func(_ context.Context, key any) (any, error) { last[key] = true; return nil, nil }
					return store
				}
				assert.Must(t, f.kills(t))
				if !test.failed && (keys != 4*20 || len(last) != keys || len(dirs) != 1 || looks != 20+1) {
					t.Errorf("got %d keys in %v, opened %d times, at last for %d keys, want four for each of 20 children, and one folder that is opened after each, and at last for all", keys, dirs, looks, len(last))
				}
				if test.name == "nothing is there" && looks != 2 {
					t.Errorf("opened %d times, want no more kills after the first that lost something", looks)
				}
			})
		}
		return
	}
	var names []string
	for _, test := range tests {
		names = append(names, test.name)
	}
	said, failed := elsewhere(t, killsChildren, names)
	for _, test := range tests {
		if !regexp.MustCompile(test.says).MatchString(said[test.name]) || failed[test.name] != test.failed {
			t.Errorf("%s: want %s, failed: %v, got:\n%s", test.name, test.says, test.failed, said[test.name])
		}
		if strings.Contains(said[test.name], "opened") {
			t.Errorf("%s", said[test.name])
		}
	}
}
