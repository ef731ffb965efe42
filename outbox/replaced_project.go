package outbox

import (
	"errors"
	"reflect"

	"github.com/goferry/goferry/internal/base/landed"
)

var errReplacedProject = errors.New("the pipeline's Project has been replaced, but this table commits a batch in one write, " +
	"which does not call Project: to observe batches, wrap Call or set an Observer of the lanes instead; to write another view, " +
	`wrap the table too, as "One write or two" in the documentation of package outbox explains`)

// refuseReplacedProject returns the check of a pipeline whose own Project is project. One write has no projection, so a
// wrapper that keeps a second view would miss most batches, although their callers are told Projected.
func refuseReplacedProject[Row any](project any) landed.OnProvide[Table[Row]] {
	return func(table Table[Row], provided any) error {
		isReplaced := reflect.ValueOf(provided).Pointer() != reflect.ValueOf(project).Pointer()
		if isReplaced && capabilitiesOf(table).swapWithRows != nil {
			return errReplacedProject
		}
		return nil
	}
}
