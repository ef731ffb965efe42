package mongodb_test

import (
	"bytes"
	"testing"

	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/servicetest"
	"github.com/goferry/goferry/internal/testenv/proxy"
)

const largestValue = 15<<20 - 1

// The server has MongoDB's default cache. With the smallest one, which the other tests use, it sheds such writes.
func TestLargeValues(t *testing.T) {
	runWith(t, `"${@/--wiredTigerCacheSizeGB=*/--storageEngine=wiredTiger}"`, "mongod")
	c := startCluster(t, mongotest.Config{})

	t.Run("at the limit", func(t *testing.T) { atTheLimit(t, c) })
	t.Run("summaries", func(t *testing.T) { summariesOfLargeEntries(t, c) })
	t.Run("retention", func(t *testing.T) { retentionOfLargeEntries(t, c) })
	t.Run("old features", func(t *testing.T) { summariesWithOldFeatures(t, c) })
}

func atTheLimit(t *testing.T, c *mongotest.Cluster) {
	h := newDB(t, c)
	storetest.RecordAtTheLimit(t, h.Kind("records"), largestValue)
	storetest.LogAtTheLimit(t, h.Kind("logs"), largestValue)
}

func TestValuesAboveTheLimit(t *testing.T) {
	t.Parallel()
	ctx, e, large := t.Context(), newDB(t, replicaSet).Kind("test"), make([]byte, largestValue+1)
	record, err := e.Commit(ctx, "k", 0, durable.StoredRecord{Body: []byte{}})
	assert.Must(t, err)

	_, _, err = e.CommitLog(ctx, "k", 0, large, entries(0, 1))
	assert.ErrorIs(t, err, backends.ErrTooLarge)
	assert.ErrorIs(t, assert.Err(e.Commit(ctx, "k", record.Fence, durable.StoredRecord{Body: large})), backends.ErrTooLarge)
	assert.ErrorIs(t, e.Settle(ctx, "k", record.Fence, large, nil), backends.ErrTooLarge)
	assert.ErrorIs(t, e.(durable.Copier).PutView(ctx, "k", record.Fence, large), backends.ErrTooLarge)
	assert.ErrorIs(t, e.Put(ctx, "k", []durable.StoredRow{{ID: "r", Body: large}}), backends.ErrTooLarge)
}

func summariesOfLargeEntries(t *testing.T, c *mongotest.Cluster) {
	tests := []struct {
		name        string
		body        []byte
		maxReceived int64
	}{
		{"the largest for hex", bytes.Repeat([]byte{0xff}, 7<<20), 1 << 20},
		{"text", bytes.Repeat([]byte("€"), 3<<20), 1 << 20},
		{"binary", bytes.Repeat([]byte{0xff}, largestValue), 16 << 20},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var meter proxy.Meter
			e := newDB(t, c, options.Client().SetDialer(&meter)).logs
			_, _, err := e.CommitLog(t.Context(), "k", 0, []byte{}, []durable.StoredEntry{{ID: "a", Body: test.body}})
			assert.Must(t, err)

			logs, _, err := e.(durable.SummaryLister).ListSummaries(t.Context(), "")
			assert.Must(t, err)
			assert.EqualSlices(t, logs[0].LastBody, test.body[:32])
			if got := meter.Received(); got > test.maxReceived {
				t.Errorf("received %d bytes, want at most %d", got, test.maxReceived)
			}
		})
	}
}

func TestVisitSizes(t *testing.T) {
	t.Parallel()
	storetest.VisitSizes(t, newDB(t, replicaSet).logs)
}

// An entry is read for its time, and for its trim. A shared call that turns out too large is repeated in parts.
func retentionOfLargeEntries(t *testing.T, c *mongotest.Cluster) {
	for _, backlog := range []servicetest.LargeKeys{
		{Keys: 16, Entries: 5, Size: 1_000_000},
		{Keys: 1, Entries: 2, Size: 8_500_000},
	} {
		var meter proxy.Meter
		h := newDB(t, c, options.Client().SetDialer(&meter))
		if got := backlog.Remove(t, h, meter.Received); got > 6 {
			t.Errorf("%+v: read the entries %.1f times, want at most 6", backlog, got)
		}
	}
}
