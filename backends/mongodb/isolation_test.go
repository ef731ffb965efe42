package mongodb_test

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/isolation"
	"github.com/goferry/goferry/internal/testenv/proxy"
)

// Its cases have deadlines, so each gets the server to itself.
func TestIsolationOfKeys_WhileManyAreStuck(t *testing.T) {
	var server sync.Mutex
	isolation.Run(t, isolation.Store{
		Open: func(t *testing.T) goferry.DB {
			server.Lock()
			t.Cleanup(server.Unlock)
			return newDB(t, replicaSet)
		},
		TxViews: map[string]func(isolation.Hold) goferry.View[isolation.Command]{
			"Tx": isolation.TxView[mongodb.Tx], "Batch": isolation.TxView[*mongodb.Batch],
		},
		Lock: func(t *testing.T, db goferry.DB, keys []string) func() {
			h := db.(*handle)
			kinds, err := h.Kinds(t.Context())
			assert.Must(t, err)
			session, err := h.database.Client().StartSession()
			assert.Must(t, err)
			release := func() { session.EndSession(context.Background()) }
			t.Cleanup(release)
			var heads []string
			for _, key := range keys {
				heads = append(heads, kinds[0]+"/"+url.QueryEscape(key)+"/log/head")
			}
			eventually(t, func() error { // Background work may be writing a head.
				_ = session.AbortTransaction(t.Context())
				assert.Must(t, session.StartTransaction())
				locked, err := h.database.Collection("goferry").UpdateMany(mongo.NewSessionContext(t.Context(), session),
					bson.M{"_id": bson.M{"$in": heads}}, bson.M{"$set": bson.M{"lock": 1}})
				if err == nil && locked.ModifiedCount != int64(len(keys)) {
					t.Fatalf("locked %d of %d keys", locked.ModifiedCount, len(keys))
				}
				return err
			})
			return release
		},
	})
}

// It is not parallel, because its load needs the server, which has only one failpoint.
func TestRecoveryOfStores_AfterEachFault(t *testing.T) {
	if testing.Short() {
		t.Skip("takes a minute")
	}
	const delay = 5 * time.Millisecond
	direct := newDB(t, replicaSet)
	address, _, _ := strings.Cut(strings.TrimPrefix(replicaSet.URI(""), "mongodb://"), "/")
	p, err := proxy.New("tcp", address)
	assert.Must(t, err)
	t.Cleanup(func() { p.Close() })
	h, rows := connect(t, fmt.Sprint("mongodb://", p.Addr(), "/?directConnection=true"), direct.database.Name()).open(t), direct.database.Collection("rows")
	_, err = rows.InsertOne(t.Context(), bson.M{"_id": "hang"})
	assert.Must(t, err)
	p.Slow(delay)
	var hanging atomic.Bool
	isolation.Recover(t, isolation.Site{
		DB: h, Costly: true, Conns: p.Peak, MaxConns: 200, // The pool, and those that are closing.
		View: goferry.TxView("view", func(_ context.Context, b *mongodb.Batch, entries []goferry.Entry[isolation.Command]) error {
			for range entries {
				b.Queue("rows", insertRow())
			}
			if hanging.Load() && isolation.Hangs(entries[0].Key) {
				b.Queue("rows", mongo.NewDeleteOneModel().SetFilter(bson.M{"_id": "hang", "$where": "if (this.on) sleep(6000); return false"}))
			}
			return nil
		}),
		Rows: func() int {
			n, err := rows.CountDocuments(t.Context(), bson.M{})
			assert.Must(t, err)
			return int(n) - 1
		},
		Faults: map[string]func() func(){
			"locked view table": func() func() {
				ctx, unlock := context.WithCancel(t.Context())
				var locking sync.WaitGroup
				locking.Go(func() { // As collMod or an index build would, a second at a time.
					for ctx.Err() == nil {
						command(t, direct.admin(), `{"sleep": 1, "millis": 1000, "lock": "w", "lockTarget": "%s.rows"}`, h.database.Name())
					}
				})
				return func() { unlock(); locking.Wait() }
			},
			"hanging view": func() func() { // The server knows when it ends, because the store repeats queued writes.
				set := func(on bool) {
					hanging.Store(on)
					_, err := rows.UpdateByID(t.Context(), "hang", bson.M{"$set": bson.M{"on": on}})
					assert.Must(t, err)
				}
				set(true)
				return func() { set(false) }
			},
			"slow commits": func() func() {
				command(t, direct.admin(), `{"configureFailPoint": "failCommand", "mode": "alwaysOn",
					"data": {"appName": %q, "failCommands": ["commitTransaction"], "blockConnection": true, "blockTimeMS": 600}}`, h.database.Name())
				return func() { command(t, direct.admin(), `{"configureFailPoint": "failCommand", "mode": "off"}`) }
			},
			"slow network":     func() func() { p.Slow(300 * time.Millisecond); return func() { p.Slow(delay) } },
			"frozen server":    p.Freeze,
			"dead connections": func() func() { p.BlackHole(); return func() {} },
		},
	})
}
