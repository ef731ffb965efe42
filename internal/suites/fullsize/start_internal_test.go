package fullsize

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

func TestCallersThatStartSlowlyFillABatch(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		run := OneProcess(t)

		var sizes []int
		call := func(_ context.Context, _ string, inputs []int) ([]int, error) {
			sizes = append(sizes, len(inputs))
			run.Read(func() {})
			return inputs, nil
		}
		lanes := ferry.PerKey(ferry.Config{Observer: run.Observer(), Values: ferry.NoValues}, func(int) string { return Key }, call)
		run.CloseAtEnd(lanes.Close)

		var callers sync.WaitGroup
		for caller := range run.callers {
			callers.Go(func() {
				run.start.admit(caller)
				_, err := lanes.Submit(t.Context(), caller)
				assert.NoError(t, err)
			})
			time.Sleep(oneWay)
		}
		callers.Wait()

		assert.Equal(t, [2]int(sizes), [2]int{1, fullBatch})
	})
}
