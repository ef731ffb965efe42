package kit

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

// logRecorder is a T that runs subtests on one store and keeps their log.
type logRecorder struct {
	T
	ctx   context.Context
	store *Store
	lines []string
}

func (r *logRecorder) Helper()                             {}
func (r *logRecorder) Context() context.Context            { return r.ctx }
func (r *logRecorder) Run(_ string, check func(T, *Store)) { check(r, r.store) }
func (r *logRecorder) Logf(format string, args ...any) {
	r.lines = append(r.lines, fmt.Sprintf(format, args...))
}

func TestASlowSimulationLogsItsProgress(t *testing.T) {
	t.Parallel()
	simulate := func(readTime time.Duration) (lines []string) {
		synctest.Test(t, func(t *testing.T) {
			r := &logRecorder{ctx: t.Context(), store: newShelf(t)}
			read := r.store.Read
			r.store.Read = func(ctx context.Context, key any) (any, error) {
				time.Sleep(readTime)
				return read(ctx, key)
			}

			Simulate(r, Effort{Seed: 1, Histories: 20})
			lines = r.lines
		})
		return lines
	}

	assert.Equal(t, len(simulate(time.Millisecond)), 1)

	slow := simulate(progressInterval)
	assert.Equal(t, len(slow), 20) // One after each history but the last, and the summary.
	// The first history has five reads.
	assert.Equal(t, slow[0], "sim: 1 of 20 histories done, about 15m50s to go; set Kit.Histories to run fewer")
}
