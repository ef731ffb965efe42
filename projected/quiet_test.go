package projected_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// views wraps a store, so that its pipeline shares the compiled code of the gallery's.
type views struct {
	backends.ViewStore[string, []string]
}

// A sweeper beside healthy writers logs no warnings, although it often finds keys between their
// commit and their projection.
func TestHealthyRunIsQuiet(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		enter := func(body []string, input string) ([]string, string, bool) {
			return append(slices.Clip(body), input), input, true
		}
		write := projected.WholeRecord(
			fold.New[error](ident, (*views).Read, backends.Step(enter), (*views).Commit,
				schedule.Exponential(time.Millisecond).Jittered().And(schedule.Recurs(20))),
			page.Pending, (*views).Project)
		takes := faults.Mix{Latency: faults.Latency{Min: 5 * time.Millisecond, Max: 15 * time.Millisecond}}
		plan := faults.Plan{Read: takes, List: takes, Commit: takes, Project: takes}
		store := &views{faults.View(faults.New(plan), memory.New[string](slices.Clone[[]string]))}
		sweeper := projected.NewSweeper(write, store, (*views).PendingKeys)
		log := logOf(sweeper, slog.LevelInfo)
		var raced atomic.Int32
		logs := sweeper.OnVisit
		sweeper.OnVisit = func(key string, left projected.Projection[string], err error) {
			logs(key, left, err)
			if err != nil {
				raced.Add(1)
			}
		}
		stop := sweep(t, sweeper)
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		var writers sync.WaitGroup
		for i := range 20 {
			writers.Go(func() {
				for n := 0; ctx.Err() == nil; n++ {
					_, _ = write.Provide(store).Call(context.Background(), fmt.Sprint("k", i), []string{fmt.Sprint(n)})
				}
			})
		}
		writers.Wait()
		time.Sleep(time.Second)
		stop()
		if raced.Load() == 0 || log.Len() > 0 {
			t.Errorf("got %d lost races, want some, and said was\n%s", raced.Load(), log.String())
		}
	})
}
