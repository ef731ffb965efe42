package servicetest

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/memengine"
)

func init() { cases["retention of idle keys"] = idleKeys }

// idleKeys counts the calls of a pass over more than a page of keys. Every fiftieth has been trimmed. At
// first those hold IDs that are not due, and then none.
func idleKeys(s scene) {
	const keys = 1050
	if s.store.Virtual { // Memory has no Kind.
		s.db = namespaces{"counter": durable.LogsOnly(memengine.New()), "goferry.retention": durable.LogsOnly(memengine.New())}
	}
	lister, _ := durable.As[durable.SummaryLister](s.db.Kind("counter"))
	counted := &countedPasses{SummaryLister: lister}
	s.db = namespaces{"counter": durable.LogsOnly(counted), "goferry.retention": s.db.Kind("goferry.retention")}
	d := counter()
	var callers sync.WaitGroup
	writer := open(s, d)
	for i := range keys {
		callers.Go(func() {
			for n := 0; n == 0 || n < 3 && i%50 == 0; n++ {
				_, err := writer.Submit(s.Context(), fmt.Sprint(i), fmt.Sprint(n), add{N: 1})
				assert.DeepEqual(s, err, nil)
			}
		})
	}
	callers.Wait()
	for _, tt := range []struct {
		ids  time.Duration
		rows int
	}{{time.Hour, 3}, {time.Second, 1}} {
		d.Retention = goferry.Retention{Entries: time.Second, IDs: tt.ids}
		service := open(s, d)
		for i := 0; i < keys; i += 50 {
			s.await("a key to be trimmed", func() bool {
				rows, _ := lister.Identities(s.Context(), fmt.Sprint(i), 0, 3)
				return len(rows) == tt.rows && (len(rows) == 1 || rows[1].Trimmed)
			})
		}
		counted.last.Store(keys)
		s.await("a pass with one call per 500 keys", func() bool { return counted.last.Load() <= keys/500 })
		assert.Must(s, service.Close(s.Context()))
	}
}

type namespaces map[string]durable.Kind

func (k namespaces) Kind(name string) durable.Kind { return k[name] }

// countedPasses counts the listings of a pass and its reads of keys. last has the previous pass's sum.
type countedPasses struct {
	durable.SummaryLister
	calls, last atomic.Int64
}

func (e *countedPasses) Unwrap() any { return e.SummaryLister }

func (e *countedPasses) ListSummaries(ctx context.Context, from string) ([]durable.LogSummary, string, error) {
	if from == "" {
		e.last.Store(e.calls.Swap(0))
	}
	e.calls.Add(1)
	return e.SummaryLister.ListSummaries(ctx, from)
}

func (e *countedPasses) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	e.calls.Add(1) // Every visit begins with it.
	return e.SummaryLister.ReadLog(ctx, key, ids)
}
