package apitest_test

import (
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/suites/gathertest"
)

// ownDB stands for a user's database. Its engines have none of the optional interfaces.
type ownDB struct{ goferry.DB }

func (db ownDB) Kind(name string) durable.Kind {
	return durable.LogsOnly(struct{ durable.LogEngine }{service.OpenStorage(db.DB, name).Engine})
}

func TestOnlyABundledDatabaseGathersByDefault(t *testing.T) {
	const limit = 250 * time.Millisecond

	own := func() goferry.DB { return ownDB{goferry.Memory()} }
	faulty := func() goferry.DB { return goferry.WithFaults(goferry.Memory(), faults.New(faults.Plan{})) }

	tests := map[string]struct {
		db       func() goferry.DB
		lanes    ferry.Config
		callTime time.Duration
		want     bool
	}{
		"a bundled database":      {db: goferry.Memory, callTime: limit - 1, want: true},
		"with faults":             {db: faulty, callTime: limit - 1, want: true},
		"calls that are too slow": {db: goferry.Memory, callTime: limit},
		"switched off":            {db: goferry.Memory, lanes: ferry.Config{GatherBelow: -1}, callTime: limit - 1},
		"an own database":         {db: own, callTime: limit - 1},
		"switched on":             {db: own, lanes: ferry.Config{GatherBelow: limit}, callTime: limit - 1, want: true},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			gathers := gathertest.Gathers(t, tt.lanes, tt.callTime, func(lanes ferry.Config) gathertest.Submit {
				definition := bank()
				definition.Lanes = lanes
				s := open(t, tt.db(), definition)
				return func(id string) error { return assert.Err(s.Submit(t.Context(), "k", id, Deposit{1})) }
			})

			assert.Equal(t, gathers, tt.want)
		})
	}
}
