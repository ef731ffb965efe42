package lanes

import (
	"fmt"
	"slices"

	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/store"
)

// The laws of calls, checked when one begins.
const (
	// Order: the inputs of a key reach the call in the order of their arrival.
	Order explore.Law = "order"
	// Apart: a call carries inputs of one key of one process.
	Apart explore.Law = "apart"
	// OneInFlight: no two calls of a key are out at once in one process.
	OneInFlight explore.Law = "one in flight"
	// SentOnce: no input is sent twice, or after its caller was told that it was not sent.
	SentOnce explore.Law = "sent once"
	// Bounds: no bound of the configuration is ever exceeded, and nothing is refused while there is
	// room.
	Bounds explore.Law = "bounds"
	// Whole: a batch is closed as late as can be: it carries all that is queued, up to MaxBatch.
	Whole explore.Law = "whole batch"
	// Turns: lanes are served in the order in which they became ready, but for those with a single
	// input, which may pass others in every second turn.
	Turns explore.Law = "turns"
	// Lingers: a batch waits for more until its linger ends, by time or by a bound. It also waits
	// for the callers of the last call, if they keep coming back and the lane may gather.
	Lingers explore.Law = "lingers"
)

// The laws of answers, checked when a caller has one.
const (
	// Truth: an answer is the caller's own, as it is in the store, and an error is the one that
	// happened.
	Truth explore.Law = "truth"
	// NotSent: if a caller gets an error that says that its input was not sent, no call has carried
	// it. If the error says that the outcome is unknown, one has.
	NotSent explore.Law = "not sent"
	// Answered: a caller is answered as soon as its call has returned or was given up, or it
	// leaves.
	Answered explore.Law = "answered"
)

// The laws of rest, checked after every step.
const (
	// Once: no entry is twice in the log or in the view.
	Once explore.Law = "once"
	// Grows: log and view only grow.
	Grows explore.Law = "grows"
	// Prompt: no input waits while there is a free slot and room for it, unless its lane lingers,
	// or gathers as [ferry.Config] allows.
	Prompt explore.Law = "prompt"
	// Books: the ferry's own count of lanes, inputs and calls is right. So whatever ended has given
	// back its place, its room and its slot, and an idle ferry has nothing. A lane that waits for its
	// callers without any input does not count.
	Books explore.Law = "books"
	// OwnTime: the context of a call ends at its timeout and when Close gives up, not with a
	// caller.
	OwnTime explore.Law = "own time"
	// Closes: Close returns as soon as everything is answered or CancelGrace has passed since its
	// context ended, and not before. So it does not wait for a lane without inputs.
	Closes explore.Law = "closes"
	// Ends: every history ends.
	Ends explore.Law = "ends"
)

// broke notes the first violation, which ends the history.
func (w *world) broke(law explore.Law, format string, args ...any) {
	if w.violation == nil {
		w.violation = &explore.Violation{Law: law, Text: fmt.Sprintf(format, args...)}
	}
}

// apply changes the store and checks that what was there still is.
func (w *world) apply(r store.Request) store.Answer {
	cell := w.store.Cell(r.Key)
	before := *cell
	a := w.store.Do(r)
	w.checkEntries(r.Key, "log", before.Record.Log, cell.Record.Log)
	w.checkEntries(r.Key, "view", before.View, cell.View)
	return a
}

func (w *world) checkEntries(key, what string, before, after []store.ID) {
	if len(before) > len(after) || !slices.Equal(before, after[:len(before)]) {
		w.broke(Grows, "%s: the %s was %v and is %v", key, what, before, after)
	}
	for i, id := range after {
		if slices.Contains(after[:i], id) {
			w.broke(Once, "%s: an entry is twice in the %s %v", key, what, after)
		}
	}
}
