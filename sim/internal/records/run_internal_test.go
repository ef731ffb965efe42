package records

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/sim/internal/explore"
)

// TestPictures has what is drawn of each kind of step, and of each call.
func TestPictures(t *testing.T) {
	t.Parallel()
	script := explore.Script{
		"w commit delayed", "w's commit lands", "w put b outage begins", "outages end",
		"v crashes", "s look", "u's caller leaves",
	}
	trace := Run(Scenario{
		Layout: Rows, Retries: 1, Processes: []Process{
			{Name: "w", Calls: []Call{Submit("k", "abC")}}, {Name: "v", Calls: []Call{Submit("k", "d")}},
			{Name: "s", Calls: []Call{Look("k"), Resume("k")}}, {Name: "u", Calls: []Call{Submit("l", "e")}},
		},
		Limits: Limits{Faults: 2, Kinds: EveryFault, Crashes: 1, Cancels: 1, Preemptions: explore.Unbounded},
	}, &script)
	p := trace.Picture()
	got := "\n"
	for _, step := range p.Steps {
		line := fmt.Sprintf("%s %v: %s (%s) -> %s | %s", step.Lane, step.Kind, step.Does, step.Event, step.Answer, strings.Join(step.Network, ", "))
		got += strings.TrimRight(line, "->| ") + "\n"
	}
	for _, call := range p.Calls {
		got += fmt.Sprintf("%s from %d to %d: %s -> %s\n", call.Lane, call.From, call.To, call.What, call.Answer)
	}
	last := p.Steps[len(p.Steps)-1]
	got += strings.Join(last.Store, "\n") + "\n"
	const want = `
w read: read k () -> v0 m0 []
w trouble: commit k [a b] (delayed) -> outcome unknown | w commit
w late: commit k [a b] (lands late) -> v1 m1 [a b]
w read: read k () -> v1 m1 [a b]
w read: missing k [a b] () -> [a b]
w write: put k [a] () -> done
w trouble: put k [b] (outage begins) -> refused
 trouble:  (outages end)
v read: read k () -> v1 m1 [a b]
v crash: commit k [a b d] (crashes, and the write may land) ->  | v commit
s read: look k () -> [a] | v commit
u trouble: l (the caller leaves) ->  | v commit
s read: read k () -> v1 m1 [a b] | v commit
s read: missing k [a b] () -> [b] | v commit
s write: put k [b] () -> done | v commit
s write: clear k [a b] () -> done | v commit
u read: read l () -> v0 m0 [] | v commit
the last sweeper read: read k () -> v2 m0 [a b] | v commit
the last sweeper read: read l () -> v0 m0 [] | v commit
v late: commit k [a b d] (lands at last) -> conflict: the record is not the one that was read
the last sweeper read: read k () -> v2 m0 [a b]
the last sweeper read: read l () -> v0 m0 []
w from 1 to 7: submit a b c -> a projected, b committed, c projected (rejected)
v from 9 to 0: submit d -> nothing
s from 11 to 11: look at k -> view [a]
s from 13 to 16: sweep k -> nothing pending
u from 17 to 17: submit e -> failed: fold: step "l" (attempts: 1): context canceled
the last sweeper from 18 to 18: sweep k -> nothing pending
the last sweeper from 19 to 19: sweep l -> nothing pending
the last sweeper from 21 to 21: sweep k -> nothing pending
the last sweeper from 22 to 22: sweep l -> nothing pending
k: version 2, marker 0
  log  [a b]
  view [a b]
l: version 0, marker 0
  log  []
  view []
`
	if got != want || len(script) > 0 || trace.Violation != nil {
		t.Errorf("never on offer: %q; %v; got\n%s\nwant\n%s", script, trace.Violation, got, want)
	}
	p.Steps, p.Calls = nil, nil
	if got, want := fmt.Sprintf("%+v", p), "{Title:A history About:[View: rows. Retries: 1. At most 2 faults, 1 crashes and 1 leaving callers.] Lanes:[w v s u the last sweeper] Steps:[] Calls:[] Law: Broken: Again:records.Run(scenario, explore.Replay([]int{0, 6, 4, 0, 0, 0, 7, 3, 0, 3, 0, 4, 0, 0, 0, 0, 0})) Verdict: Terms:[]}"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// A deeper search begins with the least trouble.
func TestSplit(t *testing.T) {
	t.Parallel()
	most := Limits{Faults: 2, Crashes: 1, Cancels: 1}
	for trouble, want := range []string{
		"0+0+0",
		"1+0+0 0+0+1 0+1+0",
		"2+0+0 1+0+1 1+1+0 0+1+1",
		"2+0+1 2+1+0 1+1+1",
		"2+1+1",
		"",
	} {
		var got []string
		for _, l := range most.split(trouble) {
			got = append(got, fmt.Sprintf("%d+%d+%d", l.Faults, l.Crashes, l.Cancels))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%d things: got %v, want %v", trouble, got, want)
		}
	}
}

// A history that ends otherwise when it is made again is a defect, and panics. One that only ended too
// late the first time is none.
func TestAgain(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, first string
		law         explore.Law
		want        string
	}{
		{"the same", "", "", ""},
		{"broken once", "first", Grows, "world: nondeterministic: the run ended with sim: law \"grows\" broken: first, and on replay with <nil>"},
		{"too late once", "first", Ends, ""},
	}
	for _, test := range tests {
		w := newWorld(Scenario{Processes: []Process{{Name: "w", Calls: []Call{Submit("k", "a")}}}})
		if test.law != "" {
			w.broke(test.law, "%s", test.first)
		}
		before := w.violation
		got := ""
		func() {
			defer func() {
				if r := recover(); r != nil {
					got = fmt.Sprint(r)
				}
			}()
			if trace := w.again(); trace.Violation != before {
				t.Errorf("%s: got %v, want %v", test.name, trace.Violation, before)
			}
		}()
		if got != test.want {
			t.Errorf("%s: got panic %q, want %q", test.name, got, test.want)
		}
		w.close()
	}
}
