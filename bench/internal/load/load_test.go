package load_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
)

// In virtual time only the requests and the pauses take time, so the figures are known.
func TestRun(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	tests := map[string]struct {
		takes, think time.Duration
		err          error
		perSecond    float64
		p99          time.Duration
	}{
		"busy callers":                       {ms, 0, nil, 2000, ms},
		"callers that pause":                 {ms, 9 * ms, nil, 200, ms},
		"requests that outlast the window":   {time.Second, 0, nil, 0, time.Second},
		"a request that fails stops the run": {ms, 0, io.EOF, 0, 0},
	}
	for name, tt := range tests {
		synctest.Test(t, func(t *testing.T) {
			request := func(context.Context, int, int) error { time.Sleep(tt.takes); return tt.err }
			window := load.Window{Warm: ms / 4, Measure: 100 * ms} // No request ends at either end of it.
			got, err := load.Run(t.Context(), window, load.Group{Callers: 2, Request: request, Think: tt.think})
			if !errors.Is(err, tt.err) || got.PerSecond != tt.perSecond || got.P99 != tt.p99 {
				t.Errorf("%s: got %+v, %v, want %+v", name, got, err, tt)
			}
		})
	}
}
