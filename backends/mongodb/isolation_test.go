package mongodb_test

import (
	"context"
	"net/url"
	"sync"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/internal/isolation"
)

// Its cases have deadlines, so each gets the server to itself.
func TestL89Isolation(t *testing.T) {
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
			check(t, err)
			session, err := h.database.Client().StartSession()
			check(t, err)
			release := func() { session.EndSession(context.Background()) }
			t.Cleanup(release)
			var heads []string
			for _, key := range keys {
				heads = append(heads, kinds[0]+"/"+url.QueryEscape(key)+"/log/head")
			}
			eventually(t, func() error { // Background work may be writing a head.
				_ = session.AbortTransaction(t.Context())
				check(t, session.StartTransaction())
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
