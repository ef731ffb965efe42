package servicesim

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/deepcopy"
	"github.com/goferry/goferry/internal/base/stack"
	"github.com/goferry/goferry/internal/service/envelope"
)

// law is an invariant, and the likely mistake if it is broken. One mistake may break several, so the
// lowest rank is reported.
type law struct {
	rank      int
	name, fix string
}

const ours = "A definition cannot cause this. Please report it to goferry, with this history."

var (
	opens         = law{0, "the service opens", "Leave out TxViews, which need a database, and pass the kit of every service that a route names."}
	livelock      = law{0, "work does not loop", "Messages or routes probably form an endless cycle, or a timer keeps setting another in the past. If not, please report this history to goferry."}
	deterministic = law{1, "evolve is deterministic", "evolve probably depends on map order, a random value or a variable outside the state. Sort the keys of maps, and put random values into events."}
	timeless      = law{2, "evolve does not depend on the time", "evolve probably reads the clock. Read it in decide, and put the time into the event."}
	storable      = law{3, "JSON preserves the state", `The state is stored as JSON after every entry. That drops fields tagged json:"-", and turns a number in an any into a float64. Use concrete, stored fields.`}
	readable      = law{4, "stored events stay readable", "An event or one of its fields was probably renamed, retyped or removed. Keep its stored name, with a json tag or in Definition.Events, and add a new event instead."}
	folded        = law{5, "a state is the result of its events", "If the state type or evolve has changed, raise Definition.Version. Otherwise evolve depends on more than its arguments, such as the clock."}
	migrated      = law{4, "Migrate agrees with a rebuild", "Migrate must return the state that evolve would, or trimmed keys will differ from the others."}
	answered      = law{6, "a healthy service answers", "Look for a panic in decide, evolve or Messages, a malformed key, or a value that cannot be stored. After JSON, an empty map with omitempty is nil and a number in an any is a float64."}
	idle          = law{7, "background work ends", "A view or a destination keeps failing, or messages form an endless cycle. To refuse a message, decide must return a Rejection: other errors are retried."}
	oneAnswer     = law{8, "an ID has one answer", ours}
	serial        = law{8, "a key has a serial order", ours}
	fresh         = law{8, "a read includes every earlier commit", ours}
	exactlyOnce   = law{8, "a message or timer is applied exactly once, in order", "The rule of a route must be pure. If it is, please report this history to goferry."}
	delivered     = law{8, "a view gets every entry, in order", ours}
	held          = law{8, "a delivery that is sent in time finds its key", ours}
	onlyFinished  = law{7, "only finished keys are removed", "Finished must be pure. If it is, please report this history to goferry."}
	erased        = law{8, "Delete reaches the views", ours}
	reported      = law{8, "Health reports work that is stuck", ours}
	idempotent    = law{9, "a view equals its log", "The view is probably not idempotent. Entries are delivered at least once, and a duplicate may follow later entries: store each key's next offset with the view's data, even after a deletion, and skip entries below it. With Finished, offsets can start again at 0: skip by Entry.UID instead."}
	told          = law{9, "a view tells entries apart", "The view probably skips entries by their ID or Time. Different keys use the same IDs, and entries can share a time. Use Entry.UID, or Key and Offset."}
	expected      = law{9, "a view has the expected contents", "The view probably omits something: an event after the first of an entry, an entry that has From or Deleted set, or one whose Time is before its predecessor's."}
	invariant     = law{9, "the invariant holds", "Look at what decide accepted in this history. Commands of different keys are not atomic, a message may arrive after later commands, and the clock may jump ahead or go back."}
	compensated   = law{9, invariant.name, "A compensation is probably missing. Set IfRejected to the events that undo the sender's part."}
	replied       = law{9, invariant.name, "Finished must be false while a key waits for the reply to a timer, because a removed key gets no reply."}
)

type violation struct {
	law
	text string
}

func (v *violation) Error() string {
	return fmt.Sprintf("servicesim: law %q broken: %s.\nTo fix: %s", v.name, v.text, v.fix)
}

func (r *run) fail(l law, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.broken == nil || l.rank < r.broken.rank {
		r.broken = &violation{l, fmt.Sprintf(format, args...) + r.explainPanic(l, args)}
	}
}

// explainPanic returns where the error among args has panicked or, if work is stuck, the background work.
func (r *run) explainPanic(l law, args []any) string {
	for _, arg := range args {
		if err, ok := arg.(error); ok && stack.PlaceOfPanic(err) != "" {
			return ", at " + stack.PlaceOfPanic(err)
		}
	}
	if place := r.lastPanic.Load(); place != nil && l == idle {
		return "; background work has panicked at " + *place
	}
	return ""
}

// judge checks the finished logs.
func (r *run) judge(t *testing.T) {
	for _, builds := range r.services {
		for i, k := range builds {
			inBubble(t, time.Time{}, func() { k.checkStates(r, i == len(builds)-1) })
		}
		r.checkRemovals(builds)
		inBubble(t, r.now, func() { builds[len(builds)-1].checkOutcome(r) })
	}
	if r.broken != nil && !r.thorough { // Nondeterminism may be the cause.
		r.thorough = true
		r.judge(t)
	}
}

// evolve applies the events of r as a unit test would, without storing the state.
func (k *Kit[S, C, E]) evolve(state S, r record) (_ S, err error) {
	defer failure.Recover(&err)
	entry, err := k.inside.DecodeEntry(r.Key, r.row())
	if entry.Deleted {
		return *new(S), nil
	}
	for _, event := range entry.Events {
		state = k.inside.Evolve(state, event)
	}
	return state, err
}

// apply is the model of a service: evolve, followed by a round trip through JSON.
func (k *Kit[S, C, E]) apply(state S, r record) (_ S, err error) {
	if state, err = k.evolve(state, r); err != nil {
		return state, err
	}
	return k.inside.DecodeState(encode(state))
}

// states returns the state before each entry and after the last, up to any error.
func (k *Kit[S, C, E]) states(log []record) (states []envelope.JSON, err error) {
	var state S
	for i := 0; err == nil; i++ {
		if states = append(states, encode(state)); i == len(log) {
			break
		}
		state, err = k.apply(state, log[i])
	}
	return states, err
}

// decision is a call of decide.
type decision struct {
	by              Service
	state           envelope.JSON
	command, result string
}

// checkStates compares the logs with the model. Only the last build must be able to read every entry.
// It starts before the history and ends long after it, so every comparison of evolve with the clock changes.
func (k *Kit[S, C, E]) checkStates(r *run, last bool) {
	logs, firsts := r.logs(k.name()), [][]envelope.JSON{}
	for _, log := range logs {
		states, err := k.states(log)
		firsts = append(firsts, states)
		if err != nil && last {
			r.fail(readable, "%v: %v", log[len(states)-1], err)
		}
		for i, rec := range log[:len(states)-1] {
			if _, ok := r.decided.Load(decision{k, states[i], show(rec.Entry.Command), rec.result()}); ok {
				r.explained.Store(rec.Entry, true)
			}
			k.checkHead(r, rec, states[i+1])
		}
		for try := 0; r.thorough && try < 50; try++ { // A map of two keys changes its order one time in eight.
			k.checkAgain(r, deterministic, log, states)
		}
		k.checkJSON(r, log[:len(states)-1])
	}
	time.Sleep(max(time.Until(r.now), 0) + 9876*time.Hour + 54321*time.Millisecond) // It changes every field of the date.
	for i, log := range logs {
		k.checkAgain(r, timeless, log, firsts[i])
	}
}

func (k *Kit[S, C, E]) checkHead(r *run, rec record, want envelope.JSON) {
	head := rec.Head
	if head == nil || head.Deleted || head.Version > k.version() || head.Version < k.version() && !k.migrates() {
		return
	}
	law := folded
	state, err := k.inside.DecodeState(head.State)
	if head.Version < k.version() && !k.generated {
		law = migrated
		state, err = k.definition.Migrate(head.Version, []byte(head.State))
	}
	if err != nil {
		r.fail(law, "version %d stored %s after %v: %v", head.Version, head.State, rec, err)
	} else if encode(state) != want {
		r.fail(law, "version %d stored %s after %v, which is read as %s, but the events give %s", head.Version, head.State, rec, encode(state), want)
	}
}

func (k *Kit[S, C, E]) checkAgain(r *run, l law, log []record, first []envelope.JSON) {
	again, _ := k.states(log)
	for n := range min(len(first), len(again)) {
		if first[n] != again[n] {
			r.fail(l, "the same events gave %s and then %s after %v", first[n], again[n], log[n-1])
		}
	}
}

// checkJSON compares a state that is stored after each entry with one that never is. They may differ
// in ways that neither evolve nor decide notices, as an empty slice does from nil.
func (k *Kit[S, C, E]) checkJSON(r *run, log []record) {
	defer failure.Recover(new(error)) // Other laws report errors and panics.
	var stored, kept S
	for _, rec := range log {
		command, err := k.inside.DecodeCommand(rec.Entry.Command)
		decide := func(state S) string {
			state, _ = deepcopy.Copy(state)
			return k.showResult(k.inside.Decide(state, command))
		}
		always := func(state S, result string) bool { // decide may be random, and have few results.
			return !slices.ContainsFunc(slices.Repeat([]S{state}, 32), func(s S) bool { return decide(s) != result })
		}
		if _, copied := deepcopy.Copy(kept); err == nil && copied && !reflect.DeepEqual(stored, kept) {
			if got, want := decide(stored), decide(kept); got != want && always(stored, got) && always(kept, want) {
				r.fail(storable, "%v: without JSON the state would be %+v, and the result %s", rec, kept, want)
			}
		}
		stored, kept = must(k.apply(stored, rec)), must(k.evolve(kept, rec))
		if want := encode(must(k.inside.DecodeState(encode(kept)))); want != encode(stored) {
			r.fail(storable, "after %v the state is %s, but without JSON it would be %s", rec, encode(stored), want)
		}
	}
}

// checkOutcome follows checkStates of every build.
func (k *Kit[S, C, E]) checkOutcome(r *run) {
	used, window := map[[2]string]int64{}, r.windowOf(k.name()).Microseconds()
	for _, rec := range slices.Concat(r.logs(k.name())...) {
		id := [2]string{rec.Key, rec.ID}
		if at, ok := used[id]; ok && (window == 0 || rec.Entry.Time-at < window-2*r.skew.Microseconds()) { // Slow clocks may date both.
			r.fail(oneAnswer, "%v repeats an ID that was not yet to be forgotten", rec)
		}
		used[id] = rec.Entry.Time
		if _, ok := r.explained.Load(rec.Entry); !ok && rec.Entry.Command.Data != "" && rec.Entry.Rejection != string(operatorsReason) {
			r.fail(serial, "%v was not decided on the state of the entries before it", rec)
		}
		if a := (address{k.name(), rec.Key}); min(r.advance(awaitedProbe, a, 0), r.advance(backgroundProbe, a, 0)) <= rec.index {
			r.fail(delivered, "a view never got %v", rec)
		}
	}
	if r.broken == nil && k.View != nil {
		k.checkView(r)
	}
	if r.broken == nil && k.Invariant != nil {
		if err := k.Invariant(Outcome{r}); err != nil && r.unanswered != "" {
			r.fail(replied, "%v; %s", err, r.unanswered)
		} else if err != nil && r.uncompensated != "" {
			r.fail(compensated, "%v; nothing compensates for %s", err, r.uncompensated)
		} else if err != nil {
			r.fail(invariant, "%v", err)
		}
	}
}
