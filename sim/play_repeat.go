package sim

import (
	"bytes"
	"context"
	"reflect"
	"runtime/debug"
	"slices"

	"github.com/goferry/goferry/sim/internal/kit"
	"github.com/goferry/goferry/sim/internal/snapshot"
)

// failedPlay is a history that has broken a law inside a property of rapid.
//
// rapid repeats the choices of a failure, and shows it only if it recurs. But the key is no choice, and a store
// cannot be made to forget one. So a Kit remembers these histories.
type failedPlay struct {
	env       any
	setup     string
	choices   []int
	violation *kit.Violation
}

// play is kit.Play, with failures that rapid can repeat. Outside of rapid it adds nothing, because a test may
// well repair its store and play the same history again.
func (k *Kit[R, E, K, I, ID, S, O]) play(env R, cast kit.Cast, next func([]string) int) (*kit.History, *kit.Violation) {
	ctx := context.Background()
	store := k.subject.Open(env)

	var earlier []failedPlay
	if len(k.failedPlays) > 0 && insideRapid() {
		earlier = k.failuresLike(env, cast)

		first := k.failedPlays[0]
		if key := first.violation.History.Key; !sameStore(first.env, env) && store.Lacks(ctx, key) {
			store.NewKey = func() any { return key }
		}
	}

	var choices []int
	isRepeated := func(failed failedPlay) bool { return slices.Equal(failed.choices, choices) }
	history, violation := kit.Play(ctx, store, cast, func(options []string) int {
		if slices.ContainsFunc(earlier, isRepeated) {
			return 0 // The failed history ended here, so rapid has no further choice.
		}
		choice := next(options)
		choices = append(choices, choice)
		return choice
	})

	if at := slices.IndexFunc(earlier, isRepeated); at >= 0 {
		return earlier[at].violation.History, earlier[at].violation
	}
	if violation != nil && insideRapid() {
		k.failedPlays = append(k.failedPlays, failedPlay{env, k.setup(cast), choices, violation})
	}
	return history, violation
}

// failuresLike returns the failures with the same store, scenario and inputs.
func (k *Kit[R, E, K, I, ID, S, O]) failuresLike(env R, cast kit.Cast) (like []failedPlay) {
	setup := k.setup(cast)
	for _, failed := range k.failedPlays {
		if failed.setup == setup && sameStore(failed.env, env) {
			like = append(like, failed)
		}
	}
	return like
}

// setup identifies a cast and its inputs, which the property may have drawn too.
func (k *Kit[R, E, K, I, ID, S, O]) setup(cast kit.Cast) string {
	key := k.Key(0)

	var inputs []I
	for _, calls := range cast.Writers {
		for _, n := range slices.Concat(calls...) {
			inputs = append(inputs, k.input(key, n))
		}
	}
	return snapshot.Text(cast) + snapshot.Text(inputs)
}

func sameStore(a, b any) bool {
	if reflect.ValueOf(a).Comparable() {
		return a == b
	}
	return reflect.DeepEqual(a, b)
}

// insideRapid reports whether rapid is among the callers. Play gets only a function, so it has no other way to tell.
func insideRapid() bool { return bytes.Contains(debug.Stack(), []byte("\npgregory.net/rapid.")) }
