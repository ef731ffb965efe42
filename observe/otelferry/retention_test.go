package otelferry_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/observe/otelferry"
)

// hangingDB is a database whose reads hang while hangs is set. Only the progress of retention has a namespace of its own.
type hangingDB struct {
	data, progress memengine.Engine
	hangs          *atomic.Bool
}

func (db hangingDB) Kind(name string) durable.Kind {
	if name == "goferry.retention" {
		return durable.LogsOnly(hangingEngine{db.progress, db.hangs})
	}
	return durable.LogsOnly(db.data)
}

type hangingEngine struct {
	memengine.Engine
	hangs *atomic.Bool
}

func (e hangingEngine) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	if e.hangs.Load() {
		<-ctx.Done()
		return durable.StoredLog{}, ctx.Err()
	}
	return e.Engine.ReadLog(ctx, key, ids)
}

func TestTheLagOfRetentionIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const lag = "goferry.retention.lag{goferry.name=sum}"
		l := listen()
		db := hangingDB{memengine.New(), memengine.New(), new(atomic.Bool)}
		sum := goferry.Define("sum", func(_, n int) ([]int, error) { return []int{n}, nil }, func(sum, n int) int { return sum + n })
		sum.Logger = slog.New(slog.DiscardHandler)
		sum.Instrument = otelferry.Instrument(l.Config)

		sums, err := goferry.Open(t.Context(), db, sum)
		assert.Must(t, err)
		l.want(t, map[string]string{lag: ""})
		assert.Must(t, sums.Close(t.Context()))

		sum.Retention = goferry.Retention{Entries: 8 * time.Hour} // A pass is due every hour.
		sums, err = goferry.Open(t.Context(), db, sum)
		assert.Must(t, err)
		synctest.Wait()
		l.want(t, map[string]string{lag: "0"})

		// While the store hangs, only this metric is missing. That collection takes LagTimeout.
		db.hangs.Store(true)
		time.Sleep(time.Hour + 8*time.Second)
		l.want(t, map[string]string{lag: "", "goferry.queue.size{goferry.name=sum}": "0"})

		db.hangs.Store(false)
		l.want(t, map[string]string{lag: "10"})

		time.Sleep(2 * time.Minute)
		l.want(t, map[string]string{lag: "0"})

		assert.Must(t, sums.Close(t.Context()))
		l.want(t, map[string]string{lag: ""})
	})
}
