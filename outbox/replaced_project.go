package outbox

import (
	"errors"
	"reflect"

	"github.com/goferry/goferry/internal/base/landed"
)

// refuseReplacedProject returns the check of a pipeline whose own Project is project. One write has no projection, so a
// wrapper that keeps a second view would miss most batches, although their callers are told Projected.
func refuseReplacedProject[Row any](project any) landed.OnProvide[Table[Row]] {
	return func(table Table[Row], provided any) error {
		isReplaced := reflect.ValueOf(provided).Pointer() != reflect.ValueOf(project).Pointer()
		if can := capabilitiesOf(table); isReplaced && can.swapWithRows != nil {
			return replacedProjectError(can.hasConstraints)
		}
		return nil
	}
}

// replacedProjectError says what to do instead. A table of postgres.OpenTable, which has constraints, cannot be wrapped.
func replacedProjectError(hasConstraints bool) error {
	forAnotherView := `wrap the table too, as "One write or two" in the documentation of package outbox explains`
	if hasConstraints {
		forAnotherView = "fill it from the table's rows, as with a trigger"
	}

	return errors.New("the pipeline's Project has been replaced, but this table commits a batch in one write, which does not call " +
		"Project: to observe batches, wrap Call or set an Observer of the lanes instead; to keep another view, " + forAnotherView)
}
