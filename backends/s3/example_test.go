package s3_test

import (
	"context"
	"fmt"
	"log"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/outbox"
)

type Deposit struct {
	ID, Wallet string
	Cents      int
}

func (d Deposit) Ident() string { return d.ID }
func (d Deposit) Key() string   { return d.Wallet }

type Receipt struct{ Balance int }

func deposit(balance int, d Deposit) (int, Receipt, error) {
	return balance + d.Cents, Receipt{Balance: balance + d.Cents}, nil
}

// yourClient stands for a call of sdk.NewFromConfig.
func yourClient() *sdk.Client { return fakeClient(newInstantFake().Do) }

func Example() {
	ctx, client := context.Background(), yourClient()

	db, err := s3.Open(ctx, client, "ledger", s3.Config{})
	if err != nil {
		log.Fatal(err)
	}

	write := outbox.New(Deposit.Ident, deposit, outbox.Config{})
	wallets, err := outbox.Open(write, outbox.OnEngine[Receipt](db.Kind("wallets")), Deposit.Key, outbox.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer wallets.Close(ctx)

	for _, id := range []string{"d1", "d2", "d1"} {
		outcome, err := wallets.Submit(ctx, Deposit{ID: id, Wallet: "ann", Cents: 100})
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
