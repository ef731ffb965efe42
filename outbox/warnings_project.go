package outbox

import (
	"reflect"
	"sync"

	"github.com/goferry/goferry/internal/base/landed"
)

// warnOfReplacedProject returns the check of a pipeline whose own Project is project. One write has no projection, so a
// wrapper that keeps a second view would miss most batches, although their callers are told Projected.
func warnOfReplacedProject[Row any](project any) landed.OnProvide[Table[Row]] {
	var once sync.Once

	return func(table Table[Row], provided any) {
		isReplaced := reflect.ValueOf(provided).Pointer() != reflect.ValueOf(project).Pointer()
		if !isReplaced || capabilitiesOf(table).swapWithRows == nil {
			return
		}

		once.Do(func() {
			loggerOf(table).Warn("outbox: Project has been replaced, but this table commits a batch in one write, which has no " +
				`projection; if that function must see every batch, read "One write or two" in the documentation of package outbox`)
		})
	}
}
