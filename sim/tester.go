package sim

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/sim/internal/kit"
)

// tester is a [testing.T] that implements [kit.T].
type tester struct {
	*testing.T
	open    func(*testing.T) *kit.Store
	virtual bool
	// ownPipeline says that the pipeline is that of package outbox, so that the user has written a Table.
	ownPipeline bool
	// afterBubble is what ThenInRealTime was given, or nil.
	afterBubble func(kit.T, *kit.Store)
}

// Impatient returns a channel that is closed once kit.Patience has elapsed since this call.
func (t *tester) Impatient() <-chan struct{} {
	ctx, cancel := context.WithTimeout(context.Background(), kit.Patience)
	t.Cleanup(cancel)
	return ctx.Done()
}

// Broken fails the test. It names the law that is broken, and draws the history.
func (t *tester) Broken(v *kit.Violation) {
	t.Helper()
	fail(t.T, inUsersTerms(v, t.ownPipeline))
}

func fail(t *testing.T, v *kit.Violation) {
	t.Helper()
	t.Error(explain(t.Name(), v))
}

const tableLegend = " For a Table, a read is Table.Get and Table.Find, a commit is Table.Swap or the commit of outbox.Atomic, " +
	"and a projection is Table.Insert and then Table.Swap."

// inUsersTerms tells the author of a Table which methods a violation is about, unless it names one already.
func inUsersTerms(v *kit.Violation, ownPipeline bool) *kit.Violation {
	if !ownPipeline || strings.Contains(v.Text+v.Law.Fix, "Table.") {
		return v
	}

	translated := *v
	translated.Law.Fix += tableLegend
	return &translated
}

// Run runs check on a store of its own, in a synctest bubble if that was asked for. The checks of
// listings and of a commit's own fence run in real time, because an operation may wait for a lock in them: the time of a
// bubble stands still while a goroutine waits for a lock.
func (t *tester) Run(name string, check func(kit.T, *kit.Store)) {
	t.T.Run(name, func(tt *testing.T) {
		if !t.virtual || name == kit.Cursor.Name || name == kit.OwnFence.Name {
			t.run(tt, check)
			return
		}

		var afterBubble func(kit.T, *kit.Store)
		synctest.Test(tt, func(tt *testing.T) { afterBubble = t.run(tt, check).afterBubble })
		if afterBubble != nil {
			t.run(tt, afterBubble)
		}
	})
}

// run opens a store for check, and returns the tester that check has used.
func (t *tester) run(tt *testing.T, check func(kit.T, *kit.Store)) *tester {
	sub := &tester{T: tt, open: t.open, virtual: t.virtual, ownPipeline: t.ownPipeline}
	check(sub, t.open(tt))
	return sub
}

// ThenInRealTime runs check when the bubble of this subtest has ended.
func (t *tester) ThenInRealTime(check func(kit.T, *kit.Store)) { t.afterBubble = check }
