package servicetest

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/memengine"
)

func init() {
	cases["stateless"] = stateless
}

// metered counts the bytes of state that an engine returns.
type metered struct {
	durable.LogEngine
	bytes *atomic.Int64
}

func (m metered) Kind(string) durable.Kind { return durable.LogsOnly(m) }

func (m metered) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	return m.count(m.LogEngine.ReadLog(ctx, key, ids))
}

func (m metered) ReadMarks(ctx context.Context, key string) (durable.StoredLog, error) {
	reader, _ := durable.As[durable.MarkReader](m.LogEngine)
	return m.count(reader.ReadMarks(ctx, key))
}

func (m metered) count(log durable.StoredLog, err error) (durable.StoredLog, error) {
	m.bytes.Add(int64(len(log.State)))
	return log, err
}

// Law ReadsWithoutState: only State and Submit fetch the state.
func stateless(s scene) {
	const size = 100_000
	var bytes atomic.Int64
	db := metered{memengine.New(), &bytes}
	if !s.store.Virtual { // Memory has no Kind.
		db.LogEngine = s.db.Kind("large")
	}
	s.db = db
	d := goferry.Define("large", func(_ string, n int) ([]int, error) { return []int{n}, nil }, func(_ string, n int) string { return strings.Repeat("x", n) })
	delivered := make(chan string, 100)
	d.Views = append(d.Views, goferry.Subscription("mail", func(_ context.Context, e goferry.Entry[int]) error {
		if delivered <- e.ID; len(delivered) == 1 {
			return context.DeadlineExceeded // The retry reads the log.
		}
		return nil
	}))
	service := open(s, d)
	_, err := service.Submit(s.Context(), "k", "a", size)
	assert.Must(s, err)
	s.settle(service)
	first, errFirst := service.History(s.Context(), "k", 0, 1)
	last, errLast := service.HistoryBefore(s.Context(), "k", goferry.End, 1)
	assert.DeepEqual(s, []any{len(first), errFirst, len(last), errLast, service.Health(s.Context(), time.Hour)}, []any{1, nil, 1, nil, nil})
	for _, err := range service.Follow(s.Context(), "k", 0) {
		assert.Must(s, err)
		break
	}
	assert.DeepEqual(s, bytes.Load(), 0)
	state, _, err := service.State(s.Context(), "k")
	assert.DeepEqual(s, []any{len(state), err, bytes.Load() > size}, []any{size, nil, true})
}
