package ferry

import (
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/goferry/goferry/internal/assert"
)

func TestTheLimitOfAnErrorIsForgottenWithIt(t *testing.T) {
	t.Parallel()
	failed := timeLimit{timeout: time.Second}.attachTo(&Error{Sent: true, Err: ErrStillOut})
	key := weak.Make(failed)
	isKnown := func() bool {
		_, ok := limitsOfErrors.Load(key)
		return ok
	}

	runtime.GC()
	assert.Equal(t, isKnown(), true)
	runtime.KeepAlive(failed)

	// The cleanup runs in a goroutine of the runtime, for which nothing can wait.
	for range 1000 {
		runtime.GC()
		if !isKnown() {
			return
		}
	}
	t.Error("the limit has outlived its error")
}
