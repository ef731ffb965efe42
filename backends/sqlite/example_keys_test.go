package sqlite_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/outbox"
)

// The engine of an outbox lists its keys, a page at a time.
func Example_outboxKeys() {
	err := withThreeWallets(func(ctx context.Context, engine durable.Engine, _ *outbox.Store[Receipt]) error {
		return printKeys(ctx, engine)
	})
	fmt.Println(err)
	// Output:
	// [ann bob cat]
	// <nil>
}

func printKeys(ctx context.Context, engine durable.Engine) error {
	from := ""
	for {
		keys, next, err := engine.List(ctx, durable.AllKeys, from)
		if err != nil {
			return err
		}
		fmt.Println(keys)
		if next == "" {
			return nil
		}
		from = next
	}
}

// Find returns the rows of an outbox by their IDs, and omits the IDs that have none.
func Example_outboxRowByID() {
	err := withThreeWallets(func(ctx context.Context, _ durable.Engine, table *outbox.Store[Receipt]) error {
		for _, id := range []string{"second", "third"} {
			rows, err := table.Find(ctx, "ann", []string{id})
			if err != nil {
				return err
			}

			row, found := rows[id]
			fmt.Println(id, row, found)
		}
		return nil
	})
	fmt.Println(err)
	// Output:
	// second {200} true
	// third {0} false
	// <nil>
}

// Delete removes the state and the rows of one key of an outbox. Nothing may write to that key meanwhile.
func Example_outboxDeleteKey() {
	err := withThreeWallets(func(ctx context.Context, engine durable.Engine, table *outbox.Store[Receipt]) error {
		for range 2 { // It is safe to repeat.
			if err := deleteKey(ctx, engine, "bob"); err != nil {
				return err
			}
		}
		return printWallets(ctx, table)
	})
	fmt.Println(err)
	// Output:
	// ann 200 [{100} {200}]
	// bob 0 []
	// cat 200 [{100} {200}]
	// <nil>
}

func deleteKey(ctx context.Context, engine durable.Engine, doomed string) error {
	record, err := engine.Read(ctx, doomed)
	if err != nil || record.Fence == 0 { // Zero means that there is no record.
		return err
	}
	return engine.Delete(ctx, doomed, record.Fence)
}

// On MongoDB and Google Sheets, a key can have too many rows for Delete, so Expire removes them first. It visits all
// keys, and only the comparison of the key saves the rows of the others.
func Example_outboxDeleteLongKey() {
	err := withThreeWallets(func(ctx context.Context, engine durable.Engine, table *outbox.Store[Receipt]) error {
		const doomed = "bob"

		removed, err := table.Expire(ctx, func(key string, _ outbox.Entry[Receipt]) bool {
			return key == doomed
		})
		if err != nil {
			return err
		}
		fmt.Println("removed", removed)

		if err := deleteKey(ctx, engine, doomed); err != nil {
			return err
		}
		return printWallets(ctx, table)
	})
	fmt.Println(err)
	// Output:
	// removed 2
	// ann 200 [{100} {200}]
	// bob 0 []
	// cat 200 [{100} {200}]
	// <nil>
}

// TopUp is an input, which adds 100 cents to a wallet.
type TopUp struct{ Owner, ID string }

// Wallet is the state of a key.
type Wallet struct{ Balance int }

// Receipt is the row of a top-up.
type Receipt struct{ Balance int }

func topUp(w Wallet, _ TopUp) (next Wallet, row Receipt, rejection error) {
	w.Balance += 100
	return w, Receipt(w), nil
}

var (
	topUps       = outbox.New(func(t TopUp) string { return t.ID }, topUp, outbox.Config{})
	walletOwners = []string{"ann", "bob", "cat"}
)

// withThreeWallets calls use with a temporary outbox, in which each of walletOwners has two rows.
func withThreeWallets(use func(context.Context, durable.Engine, *outbox.Store[Receipt]) error) error {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "wallets")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	db, err := sqlite.Open(ctx, filepath.Join(dir, "wallets.db"), sqlite.Config{})
	if err != nil {
		return err
	}
	defer db.Close()

	engine := db.Kind("wallets")
	table := outbox.OnEngine[Receipt](engine)
	if err := topUpTwice(ctx, table); err != nil {
		return err
	}
	return use(ctx, engine, table)
}

func topUpTwice(ctx context.Context, table *outbox.Store[Receipt]) error {
	wallets, err := outbox.Open(topUps, table, func(t TopUp) string { return t.Owner }, outbox.Options{})
	if err != nil {
		return err
	}
	defer wallets.Close(ctx)

	var inputs []TopUp
	for _, owner := range walletOwners {
		inputs = append(inputs, TopUp{owner, "first"}, TopUp{owner, "second"})
	}
	_, errs := wallets.SubmitAll(ctx, inputs)
	return errors.Join(errs...)
}

// printWallets prints the balance and the rows of each of walletOwners.
func printWallets(ctx context.Context, table *outbox.Store[Receipt]) error {
	for _, key := range walletOwners {
		record, err := topUps.Fold.Read(table, ctx, key)
		if err != nil {
			return err
		}
		rows, err := table.Rows(ctx, key)
		if err != nil {
			return err
		}
		fmt.Println(key, record.State.Balance, rows)
	}
	return nil
}
