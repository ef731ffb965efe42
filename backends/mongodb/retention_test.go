package mongodb_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/retention"
	"github.com/goferry/goferry/internal/stable/hint"
)

func strictClient() *options.ClientOptions {
	return options.Client().SetServerAPIOptions(options.ServerAPI(options.ServerAPIVersion1).SetStrict(true).SetDeprecationErrors(true))
}

func TestRetentionWithAnyClient(t *testing.T) {
	t.Parallel()
	retentionWithAnyClient(t, replicaSet)
}

func retentionWithAnyClient(t *testing.T, c *mongotest.Cluster) {
	encoding := &options.BSONOptions{UseJSONStructTags: true, NilSliceAsEmpty: true, OmitZeroStruct: true, IntMinSize: true, DefaultDocumentM: true}
	unusual := unsafeClient().SetWriteConcern(writeconcern.Unacknowledged()).SetRetryWrites(false).SetRetryReads(false).
		SetBSONOptions(encoding).SetTimeout(time.Minute).SetMaxPoolSize(1)

	for name, client := range map[string]*options.ClientOptions{"strict": strictClient(), "unusual": unusual} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			migrated := newDB(t, c) // The strict Stable API cannot shard the collection.
			h := connect(t, c.URI(""), migrated.database.Name(), client).open(t)
			storetest.Summarizes(t, h.logs.(durable.SummaryLister))
			retentionRemoves(t, h, "counter")
		})
	}
}

// useFeaturesOf7 leaves c as it is after an upgrade from MongoDB 7.0.
func useFeaturesOf7(t *testing.T, c *mongotest.Cluster) {
	command(t, connect(t, c.URI(""), newName()).admin(), `{"setFeatureCompatibilityVersion": "7.0", "confirm": true}`)
}

// summariesWithOldFeatures checks the only query that needs more than those features. TestSharded runs all of retention.
func summariesWithOldFeatures(t *testing.T, c *mongotest.Cluster) {
	useFeaturesOf7(t, c)
	h := newDB(t, c)

	// The server sends whole bodies, and these do not fit into one reply.
	e, body := h.Kind("large").(durable.SummaryLister), bytes.Repeat([]byte{0xff}, 9<<20)
	for _, key := range []string{"a", "b"} {
		_, _, err := e.CommitLog(t.Context(), key, 0, []byte{}, []durable.StoredEntry{{ID: "1", Body: body}})
		check(t, err)
	}
	logs, _, err := e.ListSummaries(t.Context(), "")
	check(t, err)
	assert.Equal(t, len(logs), 2)
	for _, log := range logs {
		assert.Equal(t, bytes.Equal(log.LastBody, body[:32]), true)
	}

	storetest.Summarizes(t, h.logs.(durable.SummaryLister))
}

// retentionRemoves checks that retention removes finished keys, and all entries but the last of other keys.
func retentionRemoves(t *testing.T, h *handle, name string) {
	const finished = 1000
	d := goferry.Define(name, func(_, n int) ([]int, error) { return []int{n}, nil }, func(_, n int) int { return n })
	d.Logger = slog.New(slog.DiscardHandler)

	// Short logs expire in shared transactions, and long ones in their own.
	lengths := map[string]int{"short": 2, "long": hint.ShortLog + 2}
	writer, err := goferry.Open(t.Context(), h, d)
	assert.Must(t, err)
	for key, length := range lengths {
		for id := range length {
			assert.NoError(t, assert.Err(writer.Submit(t.Context(), key, fmt.Sprint(id), 1)))
			assert.NoError(t, assert.Err(writer.Submit(t.Context(), "finished "+key, fmt.Sprint(id), finished)))
		}
	}
	assert.Must(t, writer.Close(t.Context()))

	d.Retention = goferry.Retention{Entries: time.Second, IDs: time.Second}
	d.Finished = func(state int) bool { return state == finished }
	service, err := goferry.Open(context.WithValue(t.Context(), retention.HurryKey{}, 100_000), h, d)
	assert.Must(t, err)
	defer func() { assert.NoError(t, service.Close(t.Context())) }()

	e := h.Kind(name).(durable.Expirer)
	want := map[string]int{"short": 1, "long": 1, "finished short": 0, "finished long": 0}
	for key, entries := range want {
		storetest.Until(t, "the expiry of "+key, func() bool {
			time.Sleep(20 * time.Millisecond)
			remaining, err := e.Identities(t.Context(), key, 0, 2*hint.ShortLog)
			return err == nil && len(remaining) == entries
		})
	}

	keys, _, err := e.ListLogs(t.Context(), "")
	assert.NoError(t, err)
	assert.EqualSlices(t, keys, []string{"long", "short"})
}
