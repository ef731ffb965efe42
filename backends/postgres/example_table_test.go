package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/outbox"
)

// inventorySchema belongs in your own migrations.
const inventorySchema = `
CREATE TABLE IF NOT EXISTS product (sku text PRIMARY KEY, name text NOT NULL);

CREATE TABLE IF NOT EXISTS movement (
	sku      text NOT NULL REFERENCES product,
	id       text NOT NULL,
	at       timestamptz NOT NULL,
	quantity int NOT NULL,
	on_hand  int NOT NULL,
	PRIMARY KEY (sku, id)
);

INSERT INTO product (sku, name) VALUES ('bolt', 'Hex bolt'), ('nut', 'Wing nut') ON CONFLICT DO NOTHING`

// StockChange is an input. A negative quantity leaves the warehouse.
type StockChange struct {
	SKU, ID  string
	At       time.Time // The step is pure, so it reads no clock.
	Quantity int
}

// Stock is the state of a product.
type Stock struct{ OnHand int }

// Movement is the row of an accepted change. It needs no fields for the key and the ID.
type Movement struct {
	At       time.Time
	Quantity int
	OnHand   int
}

func changeStock(s Stock, c StockChange) (next Stock, row Movement, rejection error) {
	if c.Quantity < -s.OnHand {
		return s, Movement{}, errors.New("not enough on hand")
	}
	s.OnHand += c.Quantity

	at := c.At.Truncate(time.Microsecond) // The column keeps no more, and a duplicate should get the same time.
	return s, Movement{At: at, Quantity: c.Quantity, OnHand: s.OnHand}, nil
}

var inventory = outbox.New(func(c StockChange) string { return c.ID }, changeStock, outbox.Config{})

// An outbox keeps the stock of each product, and writes its movements to a table that the application queries with SQL.
func ExampleOpenTable() {
	if err := exampleOpenTable(context.Background(), os.Getenv("DATABASE_URL")); err != nil {
		fmt.Println(err)
	}

	// Output:
	// a: bolt +10, leaving 10
	// b: bolt -3, leaving 7
	// a: bolt +10, leaving 10
	// c: rejected: not enough on hand
	// d: the table refuses it
	// e: nut +5, leaving 5
	// Hex bolt: 7 on hand, movements: 2
	// Wing nut: 5 on hand, movements: 1
}

func exampleOpenTable(ctx context.Context, address string) error {
	pool, err := pgxpool.New(ctx, address)
	if err != nil {
		return err
	}
	defer pool.Close()

	_, err = pool.Exec(ctx, inventorySchema)
	if err != nil {
		return err
	}
	err = postgres.Migrate(ctx, pool, postgres.Config{})
	if err != nil {
		return err
	}
	db, err := postgres.Open(ctx, pool, postgres.Config{})
	if err != nil {
		return err
	}
	defer db.Close()

	engine, err := postgres.OpenTable[Movement](ctx, db, "stock", postgres.Table{Name: "movement", Key: "sku", ID: "id"})
	if err != nil {
		return err
	}
	table := outbox.OnEngine[Movement](engine)

	stock, err := outbox.Open(inventory, table, func(c StockChange) string { return c.SKU }, outbox.Options{})
	if err != nil {
		return err
	}

	for _, change := range []StockChange{
		{SKU: "bolt", ID: "a", Quantity: 10},
		{SKU: "bolt", ID: "b", Quantity: -3},
		{SKU: "bolt", ID: "a", Quantity: 10}, // A duplicate gets its first row, and changes nothing.
		{SKU: "bolt", ID: "c", Quantity: -8},
		{SKU: "screw", ID: "d", Quantity: 1}, // The foreign key finds no such product.
		{SKU: "nut", ID: "e", Quantity: 5},
	} {
		change.At = time.Now()
		submitStockChange(ctx, stock, change)
	}
	err = printInventory(ctx, pool)

	closeCtx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	return errors.Join(err, stock.Close(closeCtx))
}

func submitStockChange(ctx context.Context, stock *outbox.Outbox[Stock, StockChange, Movement], c StockChange) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()

	outcome, err := stock.Submit(ctx, c)
	switch {
	case failure.IsBadInput(err): // Nothing was stored, and the ID stays free.
		fmt.Printf("%s: the table refuses it\n", c.ID)
	case err != nil: // It may be stored all the same.
		fmt.Printf("%s: retry with the same ID: %v\n", c.ID, err)
	case outcome.Result.Rejection != nil:
		fmt.Printf("%s: rejected: %v\n", c.ID, outcome.Result.Rejection)
	default:
		row := outcome.Result.Row
		fmt.Printf("%s: %s %+d, leaving %d\n", c.ID, c.SKU, row.Quantity, row.OnHand)
	}
}

func printInventory(ctx context.Context, pool *pgxpool.Pool) error {
	const query = `
		SELECT name, sum(quantity), count(*)
		FROM product JOIN movement USING (sku)
		GROUP BY product.sku ORDER BY name`

	var name string
	var onHand, movements int
	rows, _ := pool.Query(ctx, query) // ForEachRow returns the error.
	_, err := pgx.ForEachRow(rows, []any{&name, &onHand, &movements}, func() error {
		fmt.Printf("%s: %d on hand, movements: %d\n", name, onHand, movements)
		return nil
	})
	return err
}
