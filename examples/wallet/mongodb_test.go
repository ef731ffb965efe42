package main

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/goferry/goferry/backends/mongodb/mongotest"
)

func startMongoDB(t *testing.T) string {
	cluster, err := mongotest.Start(t.Context(), mongotest.Config{})
	must(t, err)
	t.Cleanup(func() { must(t, cluster.Close()) })
	// Every kill leaves keys locked for this long.
	lifetime := bson.D{{Key: "setParameter", Value: 1}, {Key: "transactionLifetimeLimitSeconds", Value: 1}}
	must(t, cluster.Members(0)[0].Client().Database("admin").RunCommand(t.Context(), lifetime).Err())
	return cluster.URI("wallets")
}
