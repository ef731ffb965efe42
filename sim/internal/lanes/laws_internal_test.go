package lanes

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/store"
)

const ms = time.Millisecond

// stage is a world in which a test plays the part of the ferries: it says who arrives, which calls
// begin and end, what callers are told, and what the ferries count. The callers are those of
// newStage, by their letters.
type stage struct{ *world }

func newStage(s Scenario) stage {
	s.Callers = Callers("p k a", "p k b", "p k c", "p l d", "p m e", "q k f", "p n g", "p n h", "p o i")
	w := newWorld(s.withDefaults(), explore.Coverage{})
	w.steps = 1
	for _, p := range w.processes {
		p.stats = func() ferry.Stats[string] {
			right := ferry.Stats[string]{Queued: p.queued(), InFlight: p.out()}
			for _, l := range p.lanes {
				if l.trip != nil || len(l.queue) > 0 {
					right.Lanes++
				}
			}
			return right
		}
	}
	return stage{w}
}

// miscount changes what the ferry of the first process counts.
func (s stage) miscount(change func(*ferry.Stats[string])) {
	right := s.p().stats
	s.p().stats = func() ferry.Stats[string] {
		wrong := right()
		change(&wrong)
		return wrong
	}
}

func (s stage) p() *process { return s.processes[0] }

// named returns the callers with the given letters.
func (s stage) named(letters string) (all []*caller) {
	for _, letter := range letters {
		all = append(all, s.callers[letter-'a'])
	}
	return all
}

// arrive makes callers arrive, each in a step of its own.
func (s stage) arrive(letters string) {
	for _, c := range s.named(letters) {
		s.steps++
		c.since, c.cancel = time.Now(), func() {}
		c.lane.join(c)
		for _, p := range s.processes {
			p.noteDue()
		}
	}
}

// call begins a call of key in process p, with the inputs of some callers.
func (s stage) call(key, letters string) *trip {
	s.steps++
	t := &trip{p: s.p(), key: key, inputs: s.named(letters), ctx: context.Background(), start: time.Now()}
	s.checkCall(t)
	s.parked = append(s.parked, &operation{t: t})
	return t
}

// end ends a call, whose lane is then ready for the next.
func (s stage) end(t *trip) {
	s.steps++
	t.ended = true
	s.parked = slices.DeleteFunc(s.parked, func(op *operation) bool { return op.t == t })
	l := t.p.lane(t.key)
	l.trip, l.since = nil, time.Now()
	t.p.noteDue()
}

// TestCallLaws has calls that a ferry must not make, each with the law that it breaks.
func TestCallLaws(t *testing.T) {
	t.Parallel()
	one := ferry.Config{MaxInFlight: 1}
	// After two turns a lane with two inputs is the first, and two with one input are behind it.
	behind := func(s stage) {
		s.arrive("a")
		first := s.call("k", "a")
		s.arrive("dghei")
		s.end(first)
		s.end(s.call("l", "d"))
	}
	tests := []struct {
		name   string
		config ferry.Config
		play   func(stage)
		want   string
	}{
		{"in order", ferry.Config{}, func(s stage) { s.arrive("abd"); s.call("k", "ab"); s.call("l", "d") }, ""},
		{"one after the other", ferry.Config{}, func(s stage) { s.arrive("a"); s.end(s.call("k", "a")); s.arrive("b"); s.call("k", "b") }, ""},
		{"two at once", ferry.Config{}, func(s stage) { s.arrive("a"); s.call("k", "a"); s.arrive("b"); s.call("k", "b") }, "one in flight: p: a second call of k"},
		{"nothing to send", ferry.Config{}, func(s stage) { s.arrive("a"); s.call("k", "") }, "bounds: p: a call of k without inputs"},
		{"a full batch", ferry.Config{MaxBatch: 2}, func(s stage) { s.arrive("abc"); s.call("k", "ab") }, ""},
		{"one too many", ferry.Config{MaxBatch: 2}, func(s stage) { s.arrive("abc"); s.call("k", "abc") }, "bounds: p: a call of k with 3 inputs, and the bound is 2"},
		{"the input of another key", ferry.Config{}, func(s stage) { s.arrive("ad"); s.call("k", "ad") }, "apart: p: a call of k carries the input of p's caller l d"},
		{"the input of another process", ferry.Config{}, func(s stage) { s.arrive("af"); s.call("k", "af") }, "apart: p: a call of k carries the input of q's caller k f"},
		{"sent again", ferry.Config{}, func(s stage) { s.arrive("a"); s.end(s.call("k", "a")); s.call("k", "a") }, "sent once: p: the input of p's caller k a is sent again"},
		{"sent after its caller was told", ferry.Config{}, func(s stage) { s.arrive("a"); s.named("a")[0].told = true; s.call("k", "a") }, "sent once: p: the input of p's caller k a is sent again"},
		{"in reverse", ferry.Config{}, func(s stage) { s.arrive("ab"); s.call("k", "ba") }, "order: p: a call of k carries [p's caller k b p's caller k a], and the lane has [p's caller k a p's caller k b]"},
		{"the first left out", ferry.Config{}, func(s stage) { s.arrive("ab"); s.call("k", "b") }, "order: p: a call of k carries [p's caller k b], and the lane has [p's caller k a p's caller k b]"},
		{"the last left out", ferry.Config{}, func(s stage) { s.arrive("ab"); s.call("k", "a") }, "whole batch: p: a call of k carries 1 inputs, and 2 could go"},
		{"who has not arrived", ferry.Config{}, func(s stage) { s.arrive("a"); s.call("k", "ab") }, "order: p: a call of k carries [p's caller k a p's caller k b], and the lane has [p's caller k a]"},
		{"before the linger ends", ferry.Config{Linger: 5 * ms}, func(s stage) { s.arrive("a"); s.call("k", "a") }, "lingers: p: a call of k before its linger has ended"},
		{"after the linger", ferry.Config{Linger: 5 * ms}, func(s stage) { s.arrive("a"); time.Sleep(5 * ms); s.p().noteDue(); s.call("k", "a") }, ""},
		{"out of turn", ferry.Config{}, func(s stage) { s.arrive("ad"); s.call("l", "d") }, "turns: p: a call of l, ready since step 3, and it was the turn of k, ready since step 2"},
		{"in turn", one, func(s stage) { s.arrive("abd"); s.end(s.call("k", "ab")); s.arrive("c"); s.call("l", "d") }, ""},
		{"one that is alone passes others", one, func(s stage) { behind(s); s.call("m", "e") }, ""},
		{"none passes others", one, func(s stage) { behind(s); s.call("n", "gh") }, "turns: p: a call of n, ready since step 5, and it was the turn of m, ready since step 7"},
		{"two pass others", one, func(s stage) { behind(s); s.end(s.call("m", "e")); s.call("o", "i") }, "turns: p: a call of o, ready since step 8, and it was the turn of n, ready since step 5"},
		{"one passes others, and then it is their turn", one, func(s stage) { behind(s); s.end(s.call("m", "e")); s.call("n", "gh") }, ""},
		{"one passes others where there is a slot for each", ferry.Config{MaxInFlight: 3}, func(s stage) { behind(s); s.call("m", "e") }, "turns: p: a call of m, ready since step 7, and it was the turn of n, ready since step 5"},
		{"the first of two that are alone passes others", one, func(s stage) {
			s.arrive("a")
			first := s.call("k", "a")
			s.arrive("dghie")
			s.end(first)
			s.end(s.call("l", "d"))
			s.call("o", "i")
		}, ""},
		{"one passes others with two slots", ferry.Config{MaxInFlight: 2}, func(s stage) { behind(s); s.call("m", "e") }, ""},
		{"one that has not waited long enough passes others", ferry.Config{MaxInFlight: 2}, func(s stage) {
			s.arrive("a")
			first := s.call("k", "a")
			s.arrive("dghei")
			s.end(first)
			s.call("m", "e")
		}, "turns: p: a call of m, ready since step 7, and it was the turn of l, ready since step 4"},
		{"the first, when turns are not known", one, func(s stage) { behind(s); s.s.Pause = ms; s.call("n", "gh") }, ""},
		{"a single one, when turns are not known", one, func(s stage) { behind(s); s.s.Pause = ms; s.call("o", "i") }, ""},
		{"the last of many, when turns are not known", one, func(s stage) { s.arrive("abdgh"); s.s.Pause = ms; s.call("n", "gh") }, "turns: p: a call of n, ready since step 5, and it was the turn of k, ready since step 2"},
		{"twice in a row", one, func(s stage) { s.arrive("abd"); s.end(s.call("k", "ab")); s.arrive("c"); s.call("k", "c") }, "turns: p: a call of k, ready since step 7, and it was the turn of l, ready since step 4"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newStage(Scenario{LogOnly: true, Config: test.config})
				test.play(s)
				if got := s.violation.Brief(); got != test.want {
					t.Errorf("got %q, want %q", got, test.want)
				}
			})
		})
	}
}

// TestAnswerLaws has answers for a caller whose input is first in the log, or was not sent.
func TestAnswerLaws(t *testing.T) {
	t.Parallel()
	var (
		notSent = func(err error) error { return &ferry.Error{Key: "k", Err: err} }
		unknown = func(err error) error { return &ferry.Error{Key: "k", Sent: true, Unknown: true, Err: err} }
		refused = (store.Request{Op: store.Commit, Key: "k"}).Failed(backends.ErrRefused)
	)
	// A caller's call, in the state that change leaves it in.
	sent := func(change func(*trip)) func(stage) {
		return func(s stage) {
			s.arrive("a")
			t := s.call("k", "a")
			s.store.Do(store.Request{Op: store.Commit, Key: "k", Log: []store.ID{0}})
			s.end(t)
			change(t)
		}
	}
	succeeded := sent(func(*trip) {})
	failed := sent(func(t *trip) { t.err = refused })
	out := sent(func(t *trip) { t.ended = false })
	queued := func(s stage) { s.arrive("a") }
	leaves := func(before func(stage)) func(stage) {
		return func(s stage) { before(s); s.named("a")[0].cancelled = true }
	}
	closing := func(change func(stage)) func(stage) {
		return func(s stage) { queued(s); s.p().closing = true; change(s) }
	}
	patient := func(waited time.Duration) func(stage) {
		return func(s stage) { queued(s); s.s.Config.Overflow = ferry.WaitUpTo(5 * ms); time.Sleep(waited) }
	}
	overdue := func(s stage) { out(s); time.Sleep(s.s.Config.BatchTimeout + s.s.Config.CancelGrace) }
	at := func(position int, status projected.Status, err error) Outcome {
		return Outcome{Result: position, Status: status, Err: err}
	}
	tests := []struct {
		name string
		play func(stage)
		out  Outcome
		err  error
		want string
	}{
		{"its position", succeeded, at(0, projected.Committed, nil), nil, ""},
		{"a position beyond the log", succeeded, at(1, projected.Committed, nil), nil, "truth: p's caller k a: answered position 1, and the log is [a]"},
		{"no position", succeeded, at(-1, projected.Committed, nil), nil, "truth: p's caller k a: answered position -1, and the log is [a]"},
		{"projected, and the view is empty", succeeded, at(0, projected.Projected, nil), nil, "truth: p's caller k a: answered projected, and the view is []"},
		{"an answer, and the call failed", failed, at(0, projected.Committed, nil), nil, "truth: p's caller k a: an answer, and its call has failed: commit \"k\": refused: injected"},
		{"an answer, and the call is out", out, at(0, projected.Committed, nil), nil, "truth: p's caller k a: an answer, and its call has not returned"},
		{"still projecting, and not overdue", out, at(0, projected.Committed, projected.ErrStillProjecting), nil, "truth: p's caller k a: answered for a projection that is still out, and it is not overdue"},
		{"an answer for what was not sent", queued, at(0, projected.Committed, nil), nil, "not sent: p's caller k a: an answer, and its input was never sent"},
		{"the error of the call", failed, Outcome{}, unknown(refused), ""},
		{"another error than that of the call", failed, Outcome{}, unknown(ferry.ErrGoexit), "truth: p's caller k a: got ferry: key \"k\": outcome unknown: ferry: the call ended its goroutine, and its call has failed: commit \"k\": refused: injected"},
		{"an error, and the call succeeded", succeeded, Outcome{}, unknown(refused), "truth: p's caller k a: got ferry: outcome unknown: commit \"k\": refused: injected, and its call has succeeded"},
		{"the error of another key", failed, Outcome{}, &ferry.Error{Key: "l", Sent: true, Unknown: true, Err: refused}, "truth: p's caller k a: got error ferry: key \"l\": outcome unknown: commit \"k\": refused: injected, which is not of its input"},
		{"an error of another type", failed, Outcome{}, refused, "truth: p's caller k a: got error commit \"k\": refused: injected, which is not of its input"},
		{"sent, and told that it was not", failed, Outcome{}, notSent(refused), "not sent: p's caller k a: got ferry: not sent: commit \"k\": refused: injected, and its input was sent"},
		{"not sent, and told that it may have been", leaves(queued), Outcome{}, unknown(context.Canceled), "not sent: p's caller k a: got ferry: key \"k\": outcome unknown: context canceled, and its input was never sent"},
		{"left in the queue", leaves(queued), Outcome{}, notSent(context.Canceled), ""},
		{"left in flight", leaves(out), Outcome{}, unknown(context.Canceled), ""},
		{"left, and did not", queued, Outcome{}, notSent(context.Canceled), "bounds: p's caller k a: refused without a reason: ferry: key \"k\": not sent: context canceled"},
		{"left in flight, and did not", out, Outcome{}, unknown(context.Canceled), "truth: p's caller k a: got ferry: key \"k\": outcome unknown: context canceled, and its call has not returned"},
		{"refused as closed, and it is open", queued, Outcome{}, notSent(ferry.ErrClosed), "bounds: p's caller k a: refused without a reason: ferry: key \"k\": not sent: ferry: closed"},
		{"refused as closed, and it is open, and others wait", func(s stage) { queued(s); s.s.Config.Overflow = ferry.Wait }, Outcome{}, notSent(ferry.ErrClosed), "bounds: p's caller k a: refused without a reason: ferry: key \"k\": not sent: ferry: closed"},
		{"in flight, and told of another error", out, Outcome{}, unknown(refused), "truth: p's caller k a: got ferry: outcome unknown: commit \"k\": refused: injected, and its call has not returned"},
		{"refused as full, and there is room", queued, Outcome{}, notSent(ferry.ErrOverloaded), "bounds: p's caller k a: refused without a reason: ferry: key \"k\": not sent: ferry: overloaded"},
		{"refused for another reason", queued, Outcome{}, notSent(refused), "bounds: p's caller k a: refused without a reason: ferry: not sent: commit \"k\": refused: injected"},
		{"refused as closed, after Close has given up", closing(func(s stage) { s.p().gaveUp = time.Now() }), Outcome{}, notSent(ferry.ErrClosed), ""},
		{"refused as closed, while it waits for room", closing(func(s stage) { s.s.Config.Overflow = ferry.Wait }), Outcome{}, notSent(ferry.ErrClosed), ""},
		{"refused as closed, and it was in time", closing(func(stage) {}), Outcome{}, notSent(ferry.ErrClosed), "bounds: p's caller k a: refused without a reason: ferry: key \"k\": not sent: ferry: closed"},
		{"refused as full, as it must be", func(s stage) { queued(s); s.named("a")[0].refused = ferry.ErrOverloaded }, Outcome{}, notSent(ferry.ErrOverloaded), ""},
		{"refused as closed, and it should be as full", func(s stage) { queued(s); s.named("a")[0].refused = ferry.ErrOverloaded }, Outcome{}, notSent(ferry.ErrClosed), "bounds: p's caller k a: refused without a reason: ferry: key \"k\": not sent: ferry: closed"},
		{"out of patience", patient(5 * ms), Outcome{}, notSent(ferry.ErrOverloaded), ""},
		{"out of patience too soon", patient(4 * ms), Outcome{}, notSent(ferry.ErrOverloaded), "bounds: p's caller k a: refused without a reason: ferry: key \"k\": not sent: ferry: overloaded"},
		{"the panic of the call", sent(func(t *trip) { t.defect = Panic }), Outcome{}, unknown(&failure.PanicError{Value: store.ErrInjected}), ""},
		{"no panic, and the call panicked", sent(func(t *trip) { t.defect = Panic }), Outcome{}, unknown(refused), "truth: p's caller k a: got ferry: outcome unknown: commit \"k\": refused: injected, and its call has ended: it panics"},
		{"another panic", sent(func(t *trip) { t.defect = Panic }), Outcome{}, unknown(&failure.PanicError{Value: "no"}), "truth: p's caller k a: got ferry: key \"k\": outcome unknown: panic: no, and its call has ended: it panics"},
		{"the end of the goroutine", sent(func(t *trip) { t.defect = Goexit }), Outcome{}, unknown(ferry.ErrGoexit), ""},
		{"an answer, and the call panicked", sent(func(t *trip) { t.defect = Panic }), at(0, projected.Committed, nil), nil, "truth: p's caller k a: an answer, and its call has ended: it panics"},
		{"given up, and overdue", overdue, Outcome{}, unknown(ferry.ErrStillOut), ""},
		{"given up, and known to be committed", func(s stage) {
			overdue(s)
			s.parked = append(s.parked, &operation{t: s.named("a")[0].trip, req: store.Request{Op: store.Project}})
		}, Outcome{}, unknown(ferry.ErrStillOut), "truth: p's caller k a: got ferry: key \"k\": outcome unknown: ferry: the batch call has not returned, and its call has not returned"},
		{"still projecting, and overdue", overdue, at(0, projected.Committed, projected.ErrStillProjecting), nil, ""},
		{"given up, and not overdue", out, Outcome{}, unknown(ferry.ErrStillOut), "truth: p's caller k a: got ferry: key \"k\": outcome unknown: ferry: the batch call has not returned, and its call has not returned"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newStage(Scenario{})
				test.play(s)
				c := s.named("a")[0]
				c.answered, c.out, c.err = true, test.out, test.err
				if s.checkCaller(c); s.violation.Brief() != test.want {
					t.Errorf("got %q, want %q", s.violation.Brief(), test.want)
				}
			})
		})
	}
}

// TestRefusals has which arrivals a ferry must refuse, when some are queued. It keeps a place for keys
// that have little.
func TestRefusals(t *testing.T) {
	t.Parallel()
	bounds := ferry.Config{MaxQueued: 6, MaxQueuedPerKey: 3}
	tests := []struct {
		name, queued, key string
		overflow          ferry.Overflow
		closing           bool
		want              error
	}{
		{"room for the key", "ab", "k", ferry.Reject, false, nil},
		{"no room for the key", "abc", "k", ferry.Reject, false, ferry.ErrOverloaded},
		{"no room for the key, and it waits", "abc", "k", ferry.Wait, false, nil},
		{"two places, for a key with one input", "abcd", "l", ferry.Reject, false, nil},
		{"the last place, for a key with one input", "abcde", "l", ferry.Reject, false, ferry.ErrOverloaded},
		{"the last place, for a key without any", "abcde", "n", ferry.Reject, false, nil},
		{"no place", "abcdeg", "o", ferry.Reject, false, ferry.ErrOverloaded},
		{"closing", "", "k", ferry.Wait, true, ferry.ErrClosed},
	}
	for _, test := range tests {
		config := bounds
		config.Overflow = test.overflow
		s := newStage(Scenario{Config: config})
		s.arrive(test.queued)
		s.p().closing = test.closing
		if got := s.p().refuses(&caller{lane: s.p().lane(test.key)}); !errors.Is(got, test.want) {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}

// TestRestLaws has worlds that have come to rest and should not have.
func TestRestLaws(t *testing.T) {
	t.Parallel()
	var (
		one    = ferry.Config{MaxInFlight: 1}
		full   = ferry.Config{MaxQueued: 1, MaxQueuedPerKey: 1, Overflow: ferry.Wait}
		timing = ferry.Config{BatchTimeout: 7 * ms, CancelGrace: 3 * ms}
		queued = func(s stage) { s.arrive("a"); s.call("k", "a"); s.arrive("b") }
		waits  = func(n int) func(*ferry.Stats[string]) {
			return func(s *ferry.Stats[string]) { s.Queued, s.Waiting = s.Queued-n, n }
		}
	)
	ended, end := context.WithCancel(context.Background())
	end()
	tests := []struct {
		name   string
		config ferry.Config
		play   func(stage)
		want   string
	}{
		{"nothing happened", timing, func(s stage) {}, ""},
		{"one is out and one is queued", timing, queued, ""},
		{"one too few is queued", timing, func(s stage) { queued(s); s.miscount(func(s *ferry.Stats[string]) { s.Queued-- }) }, "books: p: 1 calls out, 1 lanes, 0 queued, 0 waiting by its own count, want 1, 1, and 1 queued or waiting"},
		{"a lane too many", timing, func(s stage) { queued(s); s.miscount(func(s *ferry.Stats[string]) { s.Lanes++ }) }, "books: p: 1 calls out, 2 lanes, 1 queued, 0 waiting by its own count, want 1, 1, and 1 queued or waiting"},
		{"a call too many", timing, func(s stage) { queued(s); s.miscount(func(s *ferry.Stats[string]) { s.InFlight++ }) }, "books: p: 2 calls out, 1 lanes, 1 queued, 0 waiting by its own count, want 1, 1, and 1 queued or waiting"},
		{"one waits for room, and should be refused", timing, func(s stage) { queued(s); s.miscount(waits(1)) }, "books: p: 1 calls out, 1 lanes, 0 queued, 1 waiting by its own count, want 1, 1, and 1 queued or waiting"},
		{"one waits for room", full, func(s stage) { queued(s); s.arrive("c"); s.miscount(waits(1)) }, ""},
		{"one waits for room, and there is some", full, func(s stage) { queued(s); s.miscount(waits(1)) }, "prompt: p: 1 wait for room, and there is some"},
		{"one waits for room after Close", full, func(s stage) { queued(s); s.arrive("c"); s.miscount(waits(1)); s.p().closing = true }, "closes: p: 1 wait for room after Close"},
		{"one too many is queued", full, func(s stage) { queued(s); s.arrive("c") }, "bounds: p: 2 are queued, and the bound is 1"},
		{"one is out and another is ready", one, func(s stage) { s.arrive("ad"); s.call("k", "a") }, ""},
		{"nothing is out and one is ready", one, func(s stage) { s.arrive("a") }, "prompt: p: 0 calls out, 1 inputs queued and 0 waiting, and nothing is on its way"},
		{"one too many is out", one, func(s stage) { s.arrive("ad"); s.call("k", "a"); s.call("l", "d") }, "bounds: p: 2 calls in the store, and the bound is 1"},
		{"a call waits for a slot, and there is one", one, func(s stage) { s.arrive("a"); s.call("k", "a"); s.parked = nil }, "prompt: p: 0 calls in the store, and 1 wait for a slot after a pause"},
		{"a call pauses", one, func(s stage) {
			s.arrive("a")
			s.call("k", "a")
			s.parked = nil
			s.miscount(func(s *ferry.Stats[string]) { s.Pausing = 1 })
		}, ""},
		{"a caller waits for an answer that its call has", timing, func(s stage) { s.arrive("a"); s.end(s.call("k", "a")) }, "answered: p's caller k a: its call has returned, and it is not answered"},
		{"a caller left and waits", timing, func(s stage) { s.arrive("a"); s.named("a")[0].cancelled = true }, "answered: p's caller k a: left, and is not answered"},
		{"a caller waits after Close has given up", timing, func(s stage) { s.arrive("a"); s.p().gaveUp = time.Now() }, "answered: p's caller k a: Close has given up, and it is not answered"},
		{"a caller waits for an overdue call", timing, func(s stage) { s.arrive("a"); s.call("k", "a"); time.Sleep(10 * ms) }, "answered: p's caller k a: its call is still out, and it is not answered"},
		{"a caller waits for a call after Close has given up", timing, func(s stage) { s.arrive("a"); s.call("k", "a"); s.p().gaveUp = time.Now(); time.Sleep(3 * ms) }, "answered: p's caller k a: its call is still out, and it is not answered"},
		{"a caller waits, and should be refused", timing, func(s stage) { s.arrive("a"); s.named("a")[0].refused = ferry.ErrOverloaded }, "bounds: p's caller k a: not refused, want ferry: overloaded"},
		{"a context that ends too soon", timing, func(s stage) { s.arrive("a"); s.call("k", "a").ctx = ended }, "own time: p: the context of the call of k has context canceled, and it should have ended: false"},
		{"a context that does not end", timing, func(s stage) { s.arrive("a"); s.call("k", "a"); time.Sleep(7 * ms) }, "own time: p: the context of the call of k has <nil>, and it should have ended: true"},
		{"a context that ends", timing, func(s stage) { s.arrive("a"); s.call("k", "a").ctx = ended; time.Sleep(7 * ms) }, ""},
		{"a context that ends when Close gives up", timing, func(s stage) { s.arrive("a"); s.call("k", "a").ctx = ended; s.p().gaveUp = time.Now() }, ""},
		{"a call too many, since the context of another has ended", ferry.Config{MaxInFlight: 1, BatchTimeout: 7 * ms, CancelGrace: 3 * ms}, func(s stage) {
			s.arrive("ad")
			s.call("k", "a").ctx = ended
			time.Sleep(7 * ms)
			s.call("l", "d")
		}, ""},
		{"a call waits for a slot, and there is none", one, func(s stage) { s.arrive("ad"); s.call("k", "a"); s.parked = nil; s.call("l", "d") }, ""},
		{"every number is another", timing, func(s stage) {
			s.arrive("a")
			s.call("k", "a")
			s.arrive("bcde")
			s.miscount(func(s *ferry.Stats[string]) { *s = ferry.Stats[string]{InFlight: 5, Lanes: 6, Queued: 7, Waiting: 8} })
		}, "books: p: 5 calls out, 6 lanes, 7 queued, 8 waiting by its own count, want 1, 3, and 4 queued or waiting"},
		{"Close has given up and does not return", timing, func(s stage) {
			s.arrive("a")
			s.call("k", "a").ctx = ended
			s.named("a")[0].told = true
			s.p().closing, s.p().gaveUp = true, time.Now()
			time.Sleep(3 * ms)
		}, "closes: p: Close has not returned"},
		{"Close returns at once", timing, func(s stage) { s.p().closing, s.p().closed = true, true }, ""},
		{"Close waits for a call", timing, func(s stage) { s.arrive("a"); s.call("k", "a"); s.p().closing = true }, ""},
		{"Close does not return", timing, func(s stage) { s.p().closing = true }, "closes: p: Close has not returned"},
		{"Close returns too soon", timing, func(s stage) { queued(s); s.p().closing, s.p().closed = true, true }, "closes: p: Close has returned, and 1 calls are out and 1 inputs are queued"},
		{"Close gives up too soon", timing, func(s stage) {
			s.arrive("a")
			s.call("k", "a").ctx = ended
			s.p().closing, s.p().closed, s.p().closeErr, s.p().gaveUp = true, true, context.Canceled, time.Now()
		}, "closes: p: Close has returned, and 1 calls are out and 0 inputs are queued"},
		{"Close fails without a reason", timing, func(s stage) { s.p().closing, s.p().closed, s.p().closeErr = true, true, context.Canceled }, "closes: p: Close has answered context canceled without a reason"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newStage(Scenario{Config: test.config})
				test.play(s)
				for _, c := range s.callers {
					s.checkCaller(c)
				}
				s.checkRest(s.p())
				if got := s.violation.Brief(); got != test.want {
					t.Errorf("got %q, want %q", got, test.want)
				}
			})
		})
	}
}

// TestStoreLaws has changes of the store that lose an entry, or have one twice.
func TestStoreLaws(t *testing.T) {
	t.Parallel()
	const a, b = store.ID(0), store.ID(1)
	ids := func(ids ...store.ID) []store.ID { return ids }
	tests := []struct {
		name          string
		before, after []store.ID
		want          string
	}{
		{"one more", ids(a), ids(a, b), ""},
		{"the same", ids(a, b), ids(a, b), ""},
		{"one less", ids(a, b), ids(a), "grows: k: the log was [a b] and is [a]"},
		{"another order", ids(a, b), ids(b, a), "grows: k: the log was [a b] and is [b a]"},
		{"one twice", ids(a), ids(a, b, a), "once: k: an entry is twice in the log [a b a]"},
	}
	for _, test := range tests {
		w := newStage(Scenario{Store: store.Rules{Commit: store.NoFence, Project: store.NoFence}})
		w.store.Do(store.Request{Op: store.Commit, Key: "k", Log: test.before})
		w.apply(store.Request{Op: store.Commit, Key: "k", Log: test.after})
		if got := w.violation.Brief(); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
		w = newStage(Scenario{Store: store.Rules{Commit: store.NoFence, Project: store.NoFence}})
		w.store.Do(store.Request{Op: store.Project, Key: "k", Held: store.Record{Log: test.before}})
		w.apply(store.Request{Op: store.Project, Key: "k", Held: store.Record{Log: test.after}})
		if got, want := w.violation.Brief(), strings.ReplaceAll(test.want, "log", "view"); got != want {
			t.Errorf("%s in the view: got %q, want %q", test.name, got, want)
		}
	}
}

// Two goroutines may come to the world in either order. What it makes of them is the same.
func TestOrderOfArrivalDoesNotMatter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newStage(Scenario{LogOnly: true, Config: ferry.Config{Linger: ms}})
		s.arrive("adfe")
		time.Sleep(ms)
		for _, p := range s.processes {
			p.noteDue()
		}
		q, p := s.processes[1], s.processes[0]
		trips := []*trip{
			{p: q, key: "k", inputs: s.named("f"), ctx: context.Background(), start: time.Now()},
			{p: p, key: "m", inputs: s.named("e"), ctx: context.Background(), start: time.Now()},
			{p: p, key: "l", inputs: s.named("d"), ctx: context.Background(), start: time.Now()},
			{p: p, key: "k", inputs: s.named("a"), ctx: context.Background(), start: time.Now().Add(-1)},
		}
		for _, t := range trips {
			s.begin(t)
			s.tell(func() {
				s.parked = append(s.parked, &operation{t: t, req: store.Request{Op: store.Commit, Key: t.key}})
			})
		}
		s.tell(func() {
			s.parked = append(s.parked, &operation{t: trips[3], req: store.Request{Op: store.Read, Key: "k"}})
		})
		s.look()
		var parked []string
		for _, op := range s.parked {
			parked = append(parked, option{kind: serve, process: op.t.p, op: op}.String())
		}
		want := "p read k, p commit k, p commit l, p commit m, q commit k"
		if got := strings.Join(parked, ", "); got != want || s.violation != nil {
			t.Errorf("got %s and %v, want %s", got, s.violation, want)
		}
	})
}
