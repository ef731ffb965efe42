package lanes

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
)

// afterCall plays a call of k that takes 8 ms and answers a and b, while c is queued. Before that call, the lane knows
// what is in known.
func (s stage) afterCall(known gather) {
	s.arrive("ab")
	t := s.call("k", "ab")
	s.arrive("c")
	time.Sleep(8 * ms)

	l := s.p().lane("k")
	l.gather = known
	t.end = time.Now()
	l.expectCallers(t)
	s.end(t)
}

// wait lets time pass.
func (s stage) wait(d time.Duration) {
	s.steps++
	time.Sleep(d)
	s.p().noteDue()
}

// TestGatherLaws has lanes that wait for their callers too long, or not long enough.
func TestGatherLaws(t *testing.T) {
	t.Parallel()
	const (
		idle  = "prompt: p: 0 calls out, 1 inputs queued and 0 waiting, and nothing is on its way"
		early = "lingers: p: a call of k while it should gather: 0 of 2 callers are back, and 1ms of the wait are left"
	)

	on := ferry.Config{GatherBelow: time.Second}
	always := gather{took: 8 * ms, answered: 2, punctual: 2, arrived: 2, streak: 2, comebacks: 2}
	twice := gather{took: 8 * ms, answered: 2, punctual: 2, arrived: 2, streak: 1, comebacks: 1}
	lately := gather{took: 8 * ms, answered: 2, comebacks: 3, absences: 1}
	longAgo := gather{took: 8 * ms, answered: 2, comebacks: 3, absences: 2}

	waits := func(stage) {}
	sends := func(s stage) { s.call("k", "c") }
	tests := []struct {
		name   string
		config ferry.Config
		known  gather
		play   func(stage)
		want   string
	}{
		{"it waits", on, always, waits, ""},
		{"it sends at once", on, always, sends, early},
		{"it sends after an eighth", on, always, func(s stage) { s.wait(ms); sends(s) }, ""},
		{"it waits after an eighth", on, always, func(s stage) { s.wait(ms) }, idle},
		{"it sends too late", on, always, func(s stage) { s.wait(ms + 1); sends(s) },
			"prompt: p: a call of k begins 1ns after the end of the longest wait for its callers"},
		{"it waits although both are back", on, always, func(s stage) { s.p().lane("k").gather.arrived = 2; s.wait(0) }, idle},
		{"it waits after Close", on, always, func(s stage) { s.p().closing = true; s.wait(0) }, idle},
		{"it waits without GatherBelow", ferry.Config{}, always, waits, idle},
		{"it waits after a call of GatherBelow", ferry.Config{GatherBelow: 8 * ms}, always, waits, idle},
		{"it waits after a quarter of BatchTimeout", ferry.Config{GatherBelow: time.Second, BatchTimeout: 32 * ms}, always, waits, idle},
		{"it waits for callers who came back twice", on, twice, waits, idle},
		{"it waits for callers who came back lately", on, lately, waits, ""},
		{"it does not wait for them", on, lately, sends, ""},
		{"it waits for callers who stay away", on, longAgo, waits, idle},
		{"it is vacant", on, always, func(s stage) { s.p().lane("k").queue = nil; s.wait(0) }, ""},
		{"it is vacant and counted", on, always, func(s stage) {
			s.p().lane("k").queue = nil
			s.wait(0)
			s.miscount(func(s *ferry.Stats[string]) { s.Lanes++ })
		}, "books: p: 0 calls out, 1 lanes, 0 queued, 0 waiting by its own count, want 0, 0, and 0 queued or waiting"},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newStage(Scenario{LogOnly: true, Config: test.config})
				s.afterCall(test.known)
				test.play(s)
				s.checkRest(s.p())

				if got := s.violation.Brief(); got != test.want {
					t.Errorf("got %q, want %q", got, test.want)
				}
			})
		})
	}
}
