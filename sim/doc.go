// Package sim tests a store or a write pipeline under simulated conflicts, throttling and crashes.
//
// Your store and your step must survive these failures:
//
//   - A lost write: two writers read the same record, and one must not overwrite the other's commit.
//   - A throttle: the view rejects a write, and the input stays committed until a retry projects it.
//   - A crash: a process stops between its commit and its projection, and another one finishes.
//
// [Kit.Play] runs one history of a [Scenario]. A property test with [rapid] chooses its faults and
// the order of its steps, and shrinks a history that fails. A [Script] names them instead.
// [Kit.Test] runs a whole conformance suite.
//
// A [Kit] drives a real store through a pipeline. Use [ForOutbox] for an outbox.Table, and
// [ForViewStore], [ForRowStore] or [ForLogStore] for a store that implements an interface of package
// backends. Otherwise pass your pipeline to [ForProjected] (one view object per record), [ForRows]
// (one row per entry) or [ForFold] (no view).
//
//	func TestStore(t *testing.T) {
//		kit := sim.ForProjected(write)
//		kit.Open = func(*testing.T) *Store { return NewStore() }
//		kit.Failure = func() *StoreError { return &StoreError{Code: 429} }
//		kit.Key = sim.AnyText
//		kit.Input = func(_ string, n int) Entry { return Entry{ID: sim.AnyText(n)} }
//		kit.Log, kit.View, kit.PendingKeys = Record.IDs, (*Store).View, (*Store).PendingKeys
//		kit.Test(t)
//	}
//
// That test compares the IDs in the record and in the view. To check the view's contents too, set
// [Kit.Invariant], and let [Kit.InputFor] draw inputs of every kind, such as removals.
//
// If you write rows with your own put, also set [Kit.RefuseRow], so that its handling of throttled
// and unprocessed rows is tested.
//
// A failure names the broken invariant ("law"), suggests a fix and prints the history.
//
// [ForOutboxStep] property-tests the step of an outbox through the same failures, in one call.
// For the step of any other pipeline, [ForStep] returns a [StepKit], which needs no store.
//
// [rapid]: https://pkg.go.dev/pgregory.net/rapid
package sim
