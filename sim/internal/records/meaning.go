package records

import "github.com/goferry/goferry/sim/internal/explore"

// Meaning says in a sentence what each law demands.
var Meaning = map[explore.Law]string{
	Once:         "No entry may be stored twice",
	Grows:        "An entry that was written must never disappear",
	Follows:      "The view may show only what the log holds",
	HonestMarker: "A record may be marked as up to date only if its view is complete",
	Truth:        "What a caller is told must match the store",
	Evidence:     "A call may report only what it has seen itself",
	Acknowledged: "A call must not fail after its commit was acknowledged",
	Succeeds:     "A call may give up only if every attempt met a fault or a conflict",
	Cost:         "A call must not make more requests than it needs",
	Fresh:        "A write must be based on the record that the call saw last",
	Order:        "A batch must be applied in its order",
	Cancelled:    "A cancelled call must not start another request",
	Contained:    "A panic of the store must become the call's error",
	Ends:         "Every run must end",
	Finished:     "After the faults are over, one sweep must complete every view",
}
