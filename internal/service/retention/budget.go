package retention

import (
	"context"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/store/bundled"
)

const (
	// budgetBytes is about how much the short logs that are visited at once may hold together.
	budgetBytes = 16 << 20
	// tokenBytes is the unit of a budget. Smaller logs are not counted, because the slots keep them within budgetBytes.
	tokenBytes = budgetBytes / maxSharedVisits
)

// budget limits the bytes that the concurrent visits of short logs hold in memory. It has an element for each token
// that is in use. Only one goroutine may acquire tokens, because two could each hold what the other is waiting for.
type budget chan struct{}

func newBudget() budget { return make(budget, budgetBytes/tokenBytes) }

// tokensFor returns the tokens that a log of this size needs. However large the logs are, minVisits of them fit.
func (b budget) tokensFor(size int64) int64 {
	return min(size/tokenBytes, int64(cap(b)/minVisits))
}

// acquire waits until a log of this size fits. If ctx ends first, the budget must not be used for further visits.
func (b budget) acquire(ctx context.Context, size int64) error {
	for range b.tokensFor(size) {
		select {
		case b <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (b budget) release(size int64) {
	for range b.tokensFor(size) {
		<-b
	}
}

// measure corrects the sizes of the short logs among keys, if the engine is a [bundled.Sizer]. If that call fails, they are
// visited like long logs, a few at a time, so that one key cannot stop the pass.
func (w *Worker) measure(ctx context.Context, keys []dueKey) {
	var short []string
	for _, key := range keys {
		if key.short {
			short = append(short, key.name)
		}
	}

	sizes, err := w.visitSizes(ctx, short)
	for i, key := range keys {
		if err != nil {
			keys[i].short = false
		} else {
			keys[i].size = max(key.size, sizes[key.name])
		}
	}
}

// visitSizes asks the engine for the sizes of short logs. It does not wait for the rate limit as [call] does, because
// no visit can start meanwhile.
func (w *Worker) visitSizes(ctx context.Context, keys []string) (_ map[string]int64, err error) {
	defer failure.Recover(&err)

	sizer, ok := durable.As[bundled.Sizer](w.Data.Engine)
	if !ok || len(keys) == 0 {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return sizer.VisitSizes(ctx, keys)
}
