// Package sim is a conformance suite for custom stores and steps.
//
// A [Kit] drives a real store through a pipeline while injecting faults. Use [ForViewStore],
// [ForRowStore] or [ForLogStore] for a store that implements an interface of package backends.
// Otherwise pass your pipeline to [ForProjected] (one view object per record), [ForRows] (one row
// per entry) or [ForFold] (no view).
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
// If you write rows with your own put, also set [Kit.RefuseRow], so that its handling of throttled
// and unprocessed rows is tested.
//
// A failure names the broken invariant ("law"), suggests a fix and prints the history.
//
// [Kit.Play] runs one history of a [Scenario], with faults chosen by a [Script]. [ForStep] returns
// a [StepKit], which property-tests a step without a store.
package sim
