package mongodb_test

import (
	"bytes"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/suites/servicetest"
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
			servicetest.RetentionRemoves(t, h, "counter")
		})
	}
}

// useFeaturesOf7 leaves c as it is after an upgrade from MongoDB 7.0.
func useFeaturesOf7(t *testing.T, c *mongotest.Cluster) {
	command(t, connect(t, c.URI(""), newName()).admin(), `{"setFeatureCompatibilityVersion": "7.0", "confirm": true}`)
}

// summariesWithOldFeatures checks the only queries that need more than those features. TestSharded runs all of retention.
func summariesWithOldFeatures(t *testing.T, c *mongotest.Cluster) {
	useFeaturesOf7(t, c)
	h := newDB(t, c)
	outboxtest.Survey(t, h.Kind("survey"))

	// The server sends whole bodies, and these do not fit into one reply.
	e, body := h.Kind("large").(durable.SummaryLister), bytes.Repeat([]byte{0xff}, 9<<20)
	for _, key := range []string{"a", "b"} {
		_, _, err := e.CommitLog(t.Context(), key, 0, []byte{}, []durable.StoredEntry{{ID: "1", Body: body}})
		assert.Must(t, err)
	}
	logs, _, err := e.ListSummaries(t.Context(), "")
	assert.Must(t, err)
	assert.Equal(t, len(logs), 2)
	for _, log := range logs {
		assert.Equal(t, bytes.Equal(log.LastBody, body[:32]), true)
	}

	storetest.Summarizes(t, h.logs.(durable.SummaryLister))
}
