package fair_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/fair"
)

func TestYieldingSlotsKeepToTheirLimit(t *testing.T) {
	for name, start := range map[string]func(*fair.Slots) (*fair.Slot, time.Duration){
		"Take":       (*fair.Slots).Take,
		"StartEarly": (*fair.Slots).StartEarly,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				yielding := true
				slots := &fair.Slots{Limit: 1, MaxSlow: 10, MinPatience: time.Second, Yielding: func() bool { return yielding }}
				first, _ := start(slots)
				assert.Equal(t, first != nil, true)
				time.Sleep(time.Minute)

				second, askAgainIn := start(slots)
				assert.Equal(t, second, nil)
				assert.Equal(t, askAgainIn, time.Second)

				yielding = false
				second, _ = start(slots)
				assert.Equal(t, second != nil, true)
			})
		})
	}
}
