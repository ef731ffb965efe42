package tables_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/tables"
)

type Account struct {
	tables.Model `sheet:"Accounts"`
	Owner        string `sheet:"owner,key"`
	Cents        int    `sheet:"cents"`
}

// Money moves from one account to another, or not at all.
func Example() {
	ctx := context.Background()
	server := sheetstest.New(sheetstest.Options{}) // Stands in for Google's.
	service, err := server.Service(ctx)
	if err != nil {
		log.Fatal(err)
	}
	queue := sheets.Open(service, server.Create("Bank"), sheets.Config{Quota: -1, Tables: []sheets.Table{tables.Schema[Account]()}})
	defer func() { _ = queue.Close(ctx) }()
	if err := queue.Initialize(ctx); err != nil {
		log.Fatal(err)
	}

	db := tables.NewDB(queue)
	accounts := tables.Of[Account](db)
	err = db.Transact(ctx, func(tx *tables.Tx) error {
		return errors.Join(
			accounts.In(tx).Insert(ctx, &Account{Owner: "ann", Cents: 500}),
			accounts.In(tx).Insert(ctx, &Account{Owner: "bob"}),
		)
	})
	if err != nil {
		log.Fatal(err)
	}
	err = db.Transact(ctx, func(tx *tables.Tx) error {
		ann, err := accounts.In(tx).Find(ctx, "ann")
		if err != nil {
			return err
		}
		bob, err := accounts.In(tx).Find(ctx, "bob")
		if err != nil {
			return err
		}
		ann.Cents -= 200
		bob.Cents += 200
		return errors.Join(accounts.In(tx).Update(ctx, ann), accounts.In(tx).Update(ctx, bob))
	})
	if err != nil {
		log.Fatal(err)
	}

	for a, err := range accounts.All(ctx) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(a.Owner, a.Cents)
	}
	// Output:
	// ann 300
	// bob 200
}

// A request only enqueues, and a worker applies the queue.
func ExampleDB_Enqueue() {
	ctx := context.Background()
	server := sheetstest.New(sheetstest.Options{})
	service, err := server.Service(ctx)
	if err != nil {
		log.Fatal(err)
	}
	queue := sheets.Open(service, server.Create("Bank"), sheets.Config{Quota: -1, Tables: []sheets.Table{tables.Schema[Account]()}})
	if err := queue.Initialize(ctx); err != nil {
		log.Fatal(err)
	}
	db := tables.NewDB(queue)
	accounts := tables.Of[Account](db)

	receipt, err := db.Enqueue(ctx, func(tx *tables.Tx) error {
		return accounts.In(tx).Insert(ctx, &Account{Owner: "ann", Cents: 500})
	})
	if err != nil {
		log.Fatal(err)
	}
	_, err = accounts.Find(ctx, "ann")
	fmt.Println(err)
	pending, err := accounts.FindPending(ctx, "ann")
	fmt.Println(len(pending), pending[0].Operation, pending[0].Object.Cents, err)

	if _, err := queue.Resume(ctx); err != nil {
		log.Fatal(err)
	}
	ann, err := accounts.AtLeast(receipt).Find(ctx, "ann")
	fmt.Println(ann.Cents, err)
	// Output:
	// tables: Accounts: no row has this key
	// 1 insert 500 <nil>
	// 500 <nil>
}
