package mongodb_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readconcern"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/ordertest"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

func TestConformance(t *testing.T) {
	t.Parallel()
	conformance(t, replicaSet)
}

func conformance(t *testing.T, c *mongotest.Cluster) {
	limits := enginetest.Options{LargeValue: 16 << 20}
	for name, test := range map[string]func(*testing.T, *handle){
		"records": func(t *testing.T, h *handle) { enginetest.Records(t, h.Kind, limits) },
		"logs":    func(t *testing.T, h *handle) { enginetest.Logs(t, h.Kind, limits) },
		"outbox": func(t *testing.T, h *handle) {
			outboxtest.Simulate(t, 3, outbox.OnEngine[outboxtest.Receipt](h.Kind("test")))
		},
		"order of an outbox":         func(t *testing.T, h *handle) { ordertest.Outboxes(t, h.Kind("test")) },
		"second format of an outbox": func(t *testing.T, h *handle) { outboxtest.Format2(t, h.Kind("test")) },
		"order of a log":             func(t *testing.T, h *handle) { ordertest.Logs(t, h.Kind("test")) },
		"reused strings": func(t *testing.T, h *handle) {
			outboxtest.ReusedStrings(t, outbox.OnEngine[outboxtest.Receipt](h.Kind("test")))
		},
		"refs": func(t *testing.T, h *handle) {
			store := outbox.OnEngine[outboxtest.Receipt](h.Kind("test"))
			outboxtest.Refs{Table: store, Rounds: 5, BadID: strings.Repeat("x", 4097)}.Test(t)
		},
		"long ID": func(t *testing.T, h *handle) { outboxtest.RejectsID(t, h.Kind("test"), strings.Repeat("x", 5000)) },
		"longest ID": func(t *testing.T, h *handle) {
			outboxtest.LimitsIDs(t, h.Kind("test"), strings.Repeat("x", 4096), strings.Repeat("x", 4097))
		},
		"through":  writesThrough,
		"copies":   func(t *testing.T, h *handle) { storetest.Copies(t, h, h.Kind) },
		"kinds":    func(t *testing.T, h *handle) { storetest.KindsApart(t, h.Kind) },
		"in tx":    func(t *testing.T, h *handle) { inTx(t, h, writeNow) },
		"in batch": func(t *testing.T, h *handle) { inTx(t, h, queue) },
		"example":  example,
		"turns":    func(t *testing.T, h *handle) { storetest.Turns(t, h.Kind("test"), h.another(t, c).Kind("test")) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newDB(t, c))
		})
	}
}

func writeNow(ctx context.Context, tx mongodb.Tx, write mongo.WriteModel) error {
	_, err := tx.Collection("rows").BulkWrite(ctx, []mongo.WriteModel{write})
	return err
}

func queue(_ context.Context, batch *mongodb.Batch, write mongo.WriteModel) error {
	batch.Queue("rows", write)
	return nil
}

func inTx[Tx any](t *testing.T, h *handle, write func(context.Context, Tx, mongo.WriteModel) error) {
	type row struct {
		Key, ID string
		Seq     int64
	}
	var seq atomic.Int64
	assert.Must(t, h.database.CreateCollection(t.Context(), "rows"))
	// Other reads can miss a row while a two-phase commit is finishing.
	rows := h.database.Collection("rows", options.Collection().SetReadConcern(readconcern.Linearizable()))
	tables := enginetest.Tables[Tx]{
		Kind: h.Kind,
		Insert: func(tx Tx, ctx context.Context, key, id string) error {
			return write(ctx, tx, mongo.NewInsertOneModel().SetDocument(row{key, id, seq.Add(1)}))
		},
		Fail: func(tx Tx, ctx context.Context) {
			write(ctx, tx, mongo.NewUpdateOneModel().SetFilter(bson.M{}).SetUpdate(bson.M{"$unknown": bson.M{}}))
		},
		Remove: func(t *testing.T, key, id string) {
			_, err := rows.DeleteMany(t.Context(), bson.M{"key": key, "id": id})
			assert.Must(t, err)
		},
		Rows: func(t *testing.T, key string) (ids []string) {
			cursor, err := rows.Find(t.Context(), bson.M{"key": key}, options.Find().SetSort(bson.M{"seq": 1}))
			assert.Must(t, err)
			var found []row
			assert.Must(t, cursor.All(t.Context(), &found))
			for _, r := range found {
				ids = append(ids, r.ID)
			}
			return ids
		},
		Transactions: func() uint64 { return uint64(h.count("commitTransaction")) },
	}
	enginetest.InTx(t, tables)
	storetest.Hints(t, storetest.Tables[Tx]{Kind: tables.Kind, Insert: tables.Insert, Rows: tables.Rows, Transactions: tables.Transactions})
}

func TestCancelledCommits(t *testing.T) {
	t.Parallel()
	storetest.Cancelled(t, storetest.OfViews(durable.New[string](newDB(t, replicaSet).Kind("test"), storetest.Show)), 1000)
}

func TestKit(t *testing.T) {
	t.Parallel()
	c := replicaSet
	runKit(t, c, "views", func(k durable.Kind) *storetest.NameViews { return storetest.OfNames(k) },
		func(open func(*testing.T) *storetest.NameViews) *sim.ContractKit[*storetest.NameViews] {
			return sim.ForViewStore(open, (*storetest.NameViews).View)
		})
	runKit(t, c, "rows", func(k durable.Kind) *storetest.NameRows { return storetest.OfNamesInRows(k) },
		func(open func(*testing.T) *storetest.NameRows) *sim.ContractKit[*storetest.NameRows] {
			return sim.ForRowStore(open, (*storetest.NameRows).Rows)
		})
	runKit(t, c, "logs", func(k durable.Kind) *storetest.NameLogs { return storetest.OfNamesInLogs(k) }, sim.ForLogStore[*storetest.NameLogs])
}

func runKit[R, S any](
	t *testing.T, c *mongotest.Cluster, name string, store func(durable.Kind) R,
	newKit func(open func(*testing.T) R) *sim.Kit[R, *backends.Error, string, string, string, S, int],
) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		h := newDB(t, c)
		assert.Must(t, h.logs.Register(t.Context(), "kit"))
		kit := newKit(func(*testing.T) R { return store(h.Kind("test")) })
		kit.Histories = 10
		kit.Input = func(_ string, n int) string { return sim.AnyBytes(n) }
		kit.Reopen = func(t *testing.T, _ R) R { return store(h.another(t, c).Kind("test")) }
		kit.SecondHandle = kit.Reopen
		if name == "rows" { // Network faults are slow, and rows use the same transactions as views.
			kit.Test(t)
			return
		}
		address := command(t, h.admin(), `{"hello": 1}`).Lookup("me").StringValue()
		kit.Server.Address = func(*testing.T) string { return address }
		kit.Server.Dial = func(t *testing.T, proxy string) R {
			return store(connect(t, "mongodb://"+proxy+"/?directConnection=true", h.database.Name()).open(t).Kind("test"))
		}
		kit.Test(t)
	})
}

func example(t *testing.T, h *handle) {
	for range 2 {
		assert.Must(t, deposit(t.Context(), h.database))
	}
	if n, err := h.database.Collection("statement").CountDocuments(t.Context(), bson.M{"account": "alice", "cents": 500}); n != 1 || err != nil {
		t.Errorf("got %d lines, %v, want 1", n, err)
	}
}
