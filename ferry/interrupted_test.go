package ferry_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// A status of gRPC matches neither error of a context.
func TestAnObserverLearnsWhyAContextHasEnded(t *testing.T) {
	t.Parallel()
	status := errors.New("rpc error")

	tests := map[string]struct {
		patience, closeAfter time.Duration
		err                  error
		cancelled, expired   bool
	}{
		"the callers have left": {patience: time.Second, closeAfter: time.Hour, err: status, cancelled: true},
		"Close has given up":    {patience: time.Hour, closeAfter: time.Second, err: status, cancelled: true},
		"BatchTimeout":          {patience: time.Hour, closeAfter: time.Hour, err: status, expired: true},
		"a defect":              {patience: time.Second, closeAfter: time.Hour, err: failure.New("defect")},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			observed := make(chan error, 1)
			observer := ferry.Observer{BatchEnded: func(_ context.Context, _ ferry.Batch, err error) { observed <- err }}
			config := ferry.Config{Values: ferry.NoValues, Observer: observer}
			f := ferry.Lookup(config, func(ctx context.Context, _ []int) (map[int]int, error) {
				<-ctx.Done()
				return nil, tt.err
			})

			ctx, cancel := context.WithTimeout(t.Context(), tt.patience)
			defer cancel()
			go func() { _, _ = f.Submit(ctx, 1) }()

			time.Sleep(tt.closeAfter)
			_ = f.Close(ended())

			err := <-observed
			assert.ErrorIs(t, err, tt.err)
			assert.Equal(t, errors.Is(err, context.Canceled), tt.cancelled)
			assert.Equal(t, errors.Is(err, context.DeadlineExceeded), tt.expired)
			time.Sleep(time.Minute)
		})
	}
}
