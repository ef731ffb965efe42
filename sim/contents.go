package sim

import (
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/sim/internal/kit"
)

// testContents runs the subtest of [Kit.Invariant] and [Kit.InputFor], and returns what it could not try.
func (k *Kit[R, E, K, I, ID, S, O]) testContents(t *testing.T) []kit.Gap {
	t.Helper()
	const contents = "the contents of the view"
	hasUsersStep := !k.ownState && k.requests == nil

	switch {
	case k.Invariant == nil && hasUsersStep && len(k.projections) > 0:
		return []kit.Gap{{What: contents, Why: "needs Invariant"}}
	case k.Invariant == nil:
		return nil
	case t.Failed():
		return []kit.Gap{{What: contents, Why: "an earlier part failed"}}
	}

	t.Run("contents", k.checkContents)
	if k.InputFor == nil && hasUsersStep {
		return []kit.Gap{{What: "removals and rejections", Why: "needs InputFor"}}
	}
	return nil
}

// checkContents lets rapid draw plans, and plays each on a new key.
func (k *Kit[R, E, K, I, ID, S, O]) checkContents(t *testing.T) {
	t.Helper()
	withStore := k.storesOfHistories(t)

	var report string
	defer func() { // rapid plays the smallest plan last, and then ends the test.
		if report != "" {
			t.Error(report)
		}
	}()

	var reached contentsTally
	plans := rapid.Custom(k.drawPlan)
	rapid.Check(t, func(rt *rapid.T) {
		plan := plans.Draw(rt, "history")

		verdict := kit.Verdict{Broken: plan.broken}
		if plan.broken == nil {
			withStore(func(t *testing.T, env R) {
				verdict = k.playPlan(t, env, plan)
				reached.add(len(plan.inputs), verdict)
			})
		}

		if verdict.Broken != nil {
			report = plan.report(verdict)
			rt.Fatal(verdict.Broken.Law.Name) // rapid shrinks only if the message repeats, and the text differs with the key.
		}
	})
	reached.report(t)
}

// storesOfHistories returns a function that calls play with the store of one history. rapid cannot run in a synctest
// bubble, so in virtual time each history has its own bubble, and a store must be opened in the bubble that uses it.
func (k *Kit[R, E, K, I, ID, S, O]) storesOfHistories(t *testing.T) func(play func(*testing.T, R)) {
	if k.VirtualTime {
		return func(play func(*testing.T, R)) {
			synctest.Test(t, func(t *testing.T) { play(t, k.Open(t)) })
		}
	}

	env := k.Open(t)
	return func(play func(*testing.T, R)) { play(t, env) }
}

func (k *Kit[R, E, K, I, ID, S, O]) playPlan(t *testing.T, env R, plan *contentsPlan[K, I, ID]) kit.Verdict {
	subject := *k.subject
	subject.Input = func(_ K, n int) I { return plan.inputs[n] }

	cast := kit.Cast{Writers: plan.writers[:], Sweepers: 1, Retries: 2, Faults: 2, Crashes: 1}
	return kit.Judge(t.Context(), subject.Open(env), plan.key, cast, plan.wholePuts, plan.chooser())
}
