package sim

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim/internal/kit"
)

// ids returns one identity for each letter.
func ids(letters string) []any {
	all := make([]any, 0, len(letters))
	for _, letter := range letters {
		all = append(all, string(letter))
	}
	return all
}

// told is a history with every kind of step. The identity of its second input is a word.
func told() *kit.History {
	word, long := "a word", ids("acdefghijk")
	state := func(log, view []any, pending bool) kit.State {
		return kit.State{Log: log, View: view, Pending: pending}
	}
	return &kit.History{Key: "k", Steps: []kit.Step{
		{Who: "w", Op: "read", Answered: []any{}, After: state(nil, nil, false)},
		{Who: "w", Op: "commit", IDs: []any{"a", word}, Answered: []any{"a", word}, Answer: "pending", After: state([]any{"a", word}, nil, true)},
		{Who: "s", Op: "list", Event: "is outdated", After: state([]any{"a", word}, nil, true)},
		{Who: "s", Op: "missing", IDs: []any{word}, Answered: []any{word}, After: state([]any{"a", word}, nil, true)},
		{Who: "s", Op: "project", IDs: []any{"a"}, Event: "crashes, write delayed", Out: []string{"s project", "w clear"}, After: state([]any{"a", word}, nil, true)},
		{Event: "the store is closed and opened again", After: state([]any{"a", word}, nil, true)},
		{Who: "s", Op: "project", IDs: []any{"a"}, Event: "lands late", Answer: "done", Out: []string{"w clear"}, Returned: "w: 1 projected", After: state([]any{"a", word}, []any{"a"}, false)},
		{Who: "w", Op: "commit", IDs: long, Answer: "done", Returned: "w: done", After: state(long, nil, true)},
	}}
}

// TestTexts has what a user sees of a broken law.
func TestTexts(t *testing.T) {
	t.Parallel()
	v := &kit.Violation{Law: kit.Law{Name: "a law", Fix: "Mend it."}, Text: "it was broken"}
	const short = "sim: law \"a law\" broken: it was broken.\nTo fix: Mend it."
	for _, h := range []*kit.History{nil, {}} {
		if v.History = h; describe(v) != short || explain("TestIt", v) != short {
			t.Errorf("got %q, want %q", explain("TestIt", v), short)
		}
	}
	v.History = told()
	const long = short + `
#  who  does                                  answer         log       view  marker
1  w    read                                  []             []        []    clear
2  w    commit [a b]                          [a b] pending  [a b]     []    pending
3  s    list - is outdated                                   [a b]     []    pending
4  s    missing [b]                           [b]            [a b]     []    pending
5  s    project [a] - crashes, write delayed                 [a b]     []    pending  on its way: s project, w clear
6       the store is closed and opened again                 [a b]     []    pending
7  s    project [a] - lands late              done           [a b]     [a]   clear    w: 1 projected; on its way: w clear
8  w    commit [a c..k]                       done           [a c..k]  []    pending  w: done
The key is "k", b is "a word".
`
	if got := describe(v); got != long {
		t.Errorf("got\n%s\nwant\n%s", got, long)
	}
	p, got := pictureOf("TestIt", v), "\n"
	for _, s := range p.Steps {
		got += fmt.Sprintf("%s %v: %s -> %s | %s | %s\n", s.Lane, s.Kind, s.Does, s.Answer, strings.Join(s.Network, ", "), strings.ReplaceAll(strings.Join(s.Store, ", "), "\n  ", ", "))
	}
	const steps = `
w read: read -> [] |  | "k": pending: false, log  [], view []
w write: commit [a b] -> [a b] pending |  | "k": pending: true, log  [a b], view []
s trouble: list - is outdated ->  |  | "k": pending: true, log  [a b], view []
s read: missing [b] -> [b] |  | "k": pending: true, log  [a b], view []
s crash: project [a] - crashes, write delayed ->  | s project, w clear | "k": pending: true, log  [a b], view []
 trouble: the store is closed and opened again ->  |  | "k": pending: true, log  [a b], view []
s late: project [a] - lands late -> done | w clear | "k": pending: false, log  [a b], view [a]
w write: commit [a c..k] -> done |  | "k": pending: true, log  [a c..k], view []
`
	if got != steps {
		t.Errorf("got\n%s\nwant\n%s", got, steps)
	}
	p.Steps = nil
	if got, want := fmt.Sprintf("%+v", p), "{Title:TestIt About:[To fix: Mend it.] Lanes:[w s] Steps:[] Calls:[] Law:a law Broken:it was broken Again:go test -run 'TestIt' Verdict: Terms:[]}"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// TestFieldsAreNamed has kits that lack a field.
func TestFieldsAreNamed(t *testing.T) {
	t.Parallel()
	open := func(*testing.T) *memory.RowStore[string, []string, string, string] { return nil }
	none := func(string) []string { return nil }
	tests := []struct {
		name string
		make func()
		want string
	}{
		{"nothing", func() {
			ForRows(contractFold[rowStore](), backends.Record[[]string].Pending, backends.RowsOf(EachName), rowStore.Missing, rowStore.Put, rowStore.Clear).Play(nil, Scenario{}, nil)
		},
			"sim: field Kit.Failure is nil\nfield Kit.Key is nil\nfield Kit.Input is nil\nfield Kit.Log is nil\nfield Kit.View is nil\nfield Kit.PendingKeys is nil"},
		{"nothing, for a fold", func() { ForFold(contractFold[rowStore]()).Play(nil, Scenario{}, nil) },
			"sim: field Kit.Failure is nil\nfield Kit.Key is nil\nfield Kit.Input is nil\nfield Kit.Log is nil"},
		{"all", func() { ForRowStore(open, rowStore.Rows).Limit(errors.ErrUnsupported, none, none) }, "<nil>"},
		{"a limit without its error", func() { ForRowStore(open, rowStore.Rows).Limit(nil, none, none) }, "sim: Kit.Limit: tooLarge, fits or over is nil"},
		{"a limit without what fits", func() { ForRowStore(open, rowStore.Rows).Limit(errors.ErrUnsupported, nil, none) }, "sim: Kit.Limit: tooLarge, fits or over is nil"},
		{"a limit without what does not fit", func() { ForRowStore(open, rowStore.Rows).Limit(errors.ErrUnsupported, none, nil) }, "sim: Kit.Limit: tooLarge, fits or over is nil"},
		{"the letters", func() { callsOf("az") }, "<nil>"},
		{"a capital", func() { callsOf("aB") }, "sim: Scenario.Writers has 'B', but only letters from a to z are allowed"},
		{"a brace", func() { callsOf("a{") }, "sim: Scenario.Writers has '{', but only letters from a to z are allowed"},
	}
	for _, test := range tests {
		if got := fmt.Sprint(assert.Recovered(test.make)); got != test.want {
			t.Errorf("%s: got panic %q, want %q", test.name, got, test.want)
		}
	}
}

type rowStore = *memory.RowStore[string, []string, string, string]

// TestStoresOfTheContract makes one history with the kit of each kind of store.
func TestStoresOfTheContract(t *testing.T) {
	t.Parallel()
	scenario := Scenario{Writers: []string{"ab", "cb"}, Sweepers: 1, Retries: 1, Faults: 1}
	steps := []string{"w1 read", "w2 read", "w2 commit", "w1 commit reply lost"}
	rows := memory.NewRows[string](EachName, func(name string) string { return name })
	logs := memory.NewLog[string, int, string, string]()
	byRow := ForRowStore(func(*testing.T) rowStore { return rows }, rowStore.Rows)
	log := ForLogStore(func(*testing.T) *memory.LogStore[string, int, string, string] { return logs })
	for name, test := range map[string]struct{ got, want string }{
		"rows": {byRow.Play(rows, scenario, Script(steps...)).String(), `#   who           does                       answer                                                                      log      view     marker
1   w1            read                       []                                                                          []       []       clear
2   w2            read                       []                                                                          []       []       clear
3   w2            commit [c b]               [c b] pending                                                               [c b]    []       pending
4   w1            commit [a b] - reply lost  not written: commit "a": conflict: the record is not the one that was read  [c b]    []       pending
5   w1            read                       [c b] pending                                                               [c b]    []       pending
6   w1            commit [c b a]             [c b a] pending                                                             [c b a]  []       pending
7   w1            missing [c b a]            [c b a]                                                                     [c b a]  []       pending
8   w1            put [c]                    done                                                                        [c b a]  [c]      pending
9   w1            put [b]                    done                                                                        [c b a]  [c b]    pending
10  w1            put [a]                    done                                                                        [c b a]  [c b a]  pending
11  w1            clear [c b a]              done                                                                        [c b a]  [c b a]  clear    w1: 2 projected, 0 committed
12  w2            missing [c b]              []                                                                          [c b a]  [c b a]  clear
13  w2            clear [c b]                not written: clear "a": conflict: the record is not the one that was read   [c b a]  [c b a]  clear
14  w2            read                       [c b a]                                                                     [c b a]  [c b a]  clear    w2: 2 projected, 0 committed
15  s1            read                       [c b a]                                                                     [c b a]  [c b a]  clear    s1: nothing pending
16  last sweeper  read                       [c b a]                                                                     [c b a]  [c b a]  clear
The key is "a".
`},
		"logs": {log.Play(log.Open(t), scenario, Script(steps...)).String(), `#   who           does                       answer                                                                      log      view     marker
1   w1            read                       []                                                                          []       []       clear
2   w2            read                       []                                                                          []       []       clear
3   w2            commit [c b]               [c b] pending                                                               [c b]    []       pending
4   w1            commit [a b] - reply lost  not written: commit "a": conflict: the record is not the one that was read  [c b]    []       pending
5   w1            read                       [c b] pending                                                               [c b]    []       pending
6   w1            commit [c b a]             [c b a] pending                                                             [c b a]  []       pending
7   w1            project [c b a]            done                                                                        [c b a]  [c b a]  clear    w1: 2 projected, 0 committed
8   w2            project [c b]              not written: move "a": conflict: the record is not the one that was read    [c b a]  [c b a]  clear
9   w2            read                       [c b a]                                                                     [c b a]  [c b a]  clear    w2: 2 projected, 0 committed
10  s1            read                       [c b a]                                                                     [c b a]  [c b a]  clear    s1: nothing pending
11  last sweeper  read                       [c b a]                                                                     [c b a]  [c b a]  clear
The key is "a".
`},
	} {
		if test.got != test.want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, test.got, test.want)
		}
	}
}

// elsewhere runs a test in another process, with variable in its environment. It returns what each of
// its subtests wrote there, and whether that failed.
func elsewhere(t *testing.T, variable string, subtests []string) (said map[string]string, failed map[string]bool) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), variable+"=yes")
	out, _ := cmd.CombinedOutput()
	rest := string(out)
	said, failed = map[string]string{}, map[string]bool{}
	for _, name := range slices.Backward(subtests) { // What follows the last one is cut off first.
		path := t.Name() + "/" + strings.ReplaceAll(name, " ", "_")
		rest, said[name], _ = strings.Cut(rest, "=== RUN   "+path+"\n")
		failed[name] = strings.Contains(string(out), "--- FAIL: "+path+" ")
	}
	return said, failed
}

const untried = "GOFERRY_SIM_UNTRIED"

// TestUntried runs itself in another process, whose log says what was not tried and why.
func TestUntried(t *testing.T) {
	t.Parallel()
	open := func(*testing.T, string) *kit.Store { return nil }
	tests := []struct {
		name  string
		f     faults
		fails bool
		want  string
	}{
		{"everything of a store", faults{
			has: kit.Has{View: true, Rows: true, Delete: true, Park: true, Reopen: true, Second: true}, childTried: true, ownState: true,
			child: Child[*kit.Store]{Open: open, PowerCuts: true, SyncFaults: true},
		}, false, `
limits                     needs Limit
lost requests and replies  needs Server.Dial
connections cut at random  needs Server.Dial
killed servers             needs Server.Start
a replica that lags        no field adds this: make sure that reads are current
`},
		{"a child without Open", faults{ownState: true, has: kit.Has{View: true, Delete: true, Park: true, Reopen: true, Second: true}, child: Child[*kit.Store]{PowerCuts: true, SyncFaults: true}}, false, `
crashes between row writes  needs ForRows
limits                      needs Limit
killed processes            needs Child
power cuts                  needs Child.PowerCuts
slow syncs                  needs Child.SyncFaults
failing syncs               needs Child.SyncFaults
lost requests and replies   needs Server.Dial
connections cut at random   needs Server.Dial
killed servers              needs Server.Start
a replica that lags         no field adds this: make sure that reads are current
`},
		{"a failure after the child was tried", faults{ownState: true, has: kit.Has{View: true, Rows: true, Delete: true, Park: true, Reopen: true, Second: true}, limits: []kit.Limit{{}}, childTried: true, child: Child[*kit.Store]{Open: open}}, true, `
limits                     an earlier part failed
power cuts                 needs Child.PowerCuts
slow syncs                 needs Child.SyncFaults
failing syncs              needs Child.SyncFaults
lost requests and replies  needs Server.Dial
connections cut at random  needs Server.Dial
killed servers             needs Server.Start
a replica that lags        no field adds this: make sure that reads are current
`},
		{"a failure before", faults{limits: []kit.Limit{{}}, child: Child[*kit.Store]{Open: open}}, true, `
a view                        needs ForProjected or ForRows
state other than IDs          needs ForStep with Codec
delete and create again       needs Delete
parked records                needs Park
durability over a restart     needs Reopen
two handles on the same data  needs SecondHandle, if several processes may use the store
limits                        an earlier part failed
killed processes              an earlier part failed
power cuts                    needs Child.PowerCuts
slow syncs                    needs Child.SyncFaults
failing syncs                 needs Child.SyncFaults
lost requests and replies     needs Server.Dial
connections cut at random     needs Server.Dial
killed servers                needs Server.Start
a replica that lags           no field adds this: make sure that reads are current
`},
	}
	if os.Getenv(untried) != "" {
		for _, test := range tests {
			t.Run(test.name, func(t *testing.T) {
				if test.fails {
					t.Error("before")
				}
				test.f.run(t)
			})
		}
		return
	}
	var names []string
	for _, test := range tests {
		names = append(names, test.name)
	}
	said, _ := elsewhere(t, untried, names)
	for _, test := range tests {
		_, got, _ := strings.Cut(said[test.name], "sim: not tried:")
		got, _, _ = strings.Cut(got, "---")
		got = strings.ReplaceAll(got, "\n          ", "\n")
		if got != test.want {
			t.Errorf("%s: got\n%s\nwant\n%s", test.name, got, test.want)
		}
	}
}
