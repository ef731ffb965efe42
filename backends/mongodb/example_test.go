package mongodb_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/mongodb"
)

// This example keeps a balance per account, and a statement in a collection of its own.
func Example() {
	client, err := mongo.Connect(options.Client().ApplyURI(os.Getenv("MONGODB_URI")))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Disconnect(context.Background())
	fmt.Println(deposit(context.Background(), client.Database("bank")))
}

func deposit(ctx context.Context, database *mongo.Database) error {
	if err := mongodb.Migrate(ctx, database, mongodb.Config{}); err != nil {
		return err
	}
	db, err := mongodb.Open(ctx, database, mongodb.Config{})
	if err != nil {
		return err
	}
	defer db.Close()

	// A transaction that spans shards cannot create a collection.
	if err := database.CreateCollection(ctx, "statement"); err != nil {
		return err
	}
	account := goferry.Define("account",
		func(_, cents int64) ([]int64, error) { return []int64{cents}, nil },
		func(balance, cents int64) int64 { return balance + cents })
	account.Views = append(account.Views, goferry.TxView("statement", writeStatement))
	accounts, err := goferry.Open(ctx, db, account)
	if err != nil {
		return err
	}
	defer accounts.Close(ctx)
	_, err = accounts.Submit(ctx, "alice", "deposit-1", 500)
	return err
}

func writeStatement(ctx context.Context, tx mongodb.Tx, entries []goferry.Entry[int64]) error {
	lines := make([]bson.M, len(entries))
	for i, entry := range entries {
		lines[i] = bson.M{"account": entry.Key, "offset": entry.Offset, "cents": entry.Events}
	}
	_, err := tx.Collection("statement").InsertMany(ctx, lines) // ctx carries the transaction.
	return err
}
