package s3_test

import (
	"context"
	"fmt"
	"log"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
	"github.com/goferry/goferry/outbox"
)

type Deposit struct {
	ID, Account string
	Cents       int
}

type Row struct{ Balance int }

func book(balance int, d Deposit) (next int, row Row, rejection error) {
	return balance + d.Cents, Row{Balance: balance + d.Cents}, nil
}

var write = outbox.New(func(d Deposit) string { return d.ID }, book, outbox.Config{})

// yourClient stands for a call of sdk.NewFromConfig.
func yourClient() *sdk.Client {
	bucket := fakebucket.New(fakebucket.Latency{}, 1)
	return sdk.New(sdk.Options{Region: "us-east-1", BaseEndpoint: new(fakebucket.Endpoint), UsePathStyle: true, HTTPClient: bucket})
}

func Example() {
	ctx, client := context.Background(), yourClient()

	db, err := s3.Open(ctx, client, "ledger", s3.Config{})
	if err != nil {
		log.Fatal(err)
	}

	account := func(d Deposit) string { return d.Account }
	wallets, err := outbox.Open(write, outbox.OnEngine[Row](db.Kind("wallets")), account, outbox.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer wallets.Close(ctx)

	for _, id := range []string{"d1", "d2", "d1"} {
		outcome, err := wallets.Submit(ctx, Deposit{ID: id, Account: "ann", Cents: 100})
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(id, outcome.Result.Row.Balance)
	}
	// Output:
	// d1 100
	// d2 200
	// d1 100
}
