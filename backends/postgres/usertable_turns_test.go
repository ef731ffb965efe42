package postgres_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// This file has the manual's recipe for a thing that many inputs update: an invoice that is paid in parts.

const partsSchema = `
CREATE TABLE invoice_part (
	account text NOT NULL,
	id      text NOT NULL,
	request text NOT NULL,
	invoice text NOT NULL,
	turn    int NOT NULL,
	due     int NOT NULL,
	PRIMARY KEY (account, id)
);
CREATE INDEX ON invoice_part (account, invoice)`

// InvoicePart is a row. The first turn of an invoice issues it, and each later one is a payment.
type InvoicePart struct {
	Request, Invoice string
	Turn, Due        int
}

// PartPayment is an input. Negative cents issue an invoice.
type PartPayment struct {
	Account, Request, Invoice string
	Cents                     int
	Last                      InvoicePart // The invoice's latest row, as the caller has read it.
}

// Only one input can follow a row. One that has read an older row is a duplicate.
func (p PartPayment) id() string { return fmt.Sprint(p.Invoice, "/", p.Last.Turn+1) }

var errOverpaid = errors.New("more than is due")

func bookPart(owed int, p PartPayment) (int, InvoicePart, error) {
	if p.Cents > p.Last.Due {
		return owed, InvoicePart{}, errOverpaid
	}
	return owed - p.Cents, InvoicePart{p.Request, p.Invoice, p.Last.Turn + 1, p.Last.Due - p.Cents}, nil
}

type invoiceBooks struct {
	pool *pgxpool.Pool
	box  *outbox.Outbox[int, PartPayment, InvoicePart]
}

func (b invoiceBooks) pay(ctx context.Context, p PartPayment) (InvoicePart, error) {
	for last := &p.Last; ; {
		// One statement finds the request's own row, if this is a retry, or else the latest.
		err := b.pool.QueryRow(ctx, `SELECT request, invoice, turn, due FROM invoice_part
			WHERE account = $1 AND invoice = $2 ORDER BY request = $3 DESC, turn DESC LIMIT 1`,
			p.Account, p.Invoice, p.Request).Scan(&last.Request, &last.Invoice, &last.Turn, &last.Due)
		if err != nil || last.Request == p.Request {
			return *last, err
		}

		outcome, err := b.box.Submit(ctx, p)
		if result := outcome.Result; !result.Duplicate || result.Row.Request == p.Request {
			return result.Row, cmp.Or(err, result.Rejection)
		}
	}
}

func openInvoiceBooks(t *testing.T, pool *pgxpool.Pool, config postgres.Config) invoiceBooks {
	t.Helper()
	table := postgres.Table{Name: "invoice_part", Key: "account", ID: "id"}
	engine := assert.Value(postgres.OpenTable[InvoicePart](t.Context(), open(t, pool, config), "invoices", table))

	write := outbox.New(PartPayment.id, bookPart, outbox.Config{})
	box := assert.Value(outbox.Open(write, outbox.OnEngine[InvoicePart](engine), func(p PartPayment) string { return p.Account }, outbox.Options{}))
	t.Cleanup(func() { assert.Must(t, box.Close(context.Background())) })

	return invoiceBooks{pool, box}
}

// Each of twelve requests reaches two processes at once, and the invoice covers ten of them.
func TestADerivedIDProtectsTheReadOfTheLatestRow(t *testing.T) {
	t.Parallel()
	ctx, config := t.Context(), newSchema(t)
	pool := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
		c.ConnConfig.RuntimeParams["search_path"] = pgx.Identifier{config.Schema}.Sanitize()
	})
	open(t, pool, config)
	assert.Value(pool.Exec(ctx, partsSchema))

	replicas := []invoiceBooks{openInvoiceBooks(t, pool, config), openInvoiceBooks(t, pool, config)}
	assert.Value(replicas[0].box.Submit(ctx, PartPayment{Account: "ann", Request: "issue", Invoice: "7", Cents: -100}))

	var rows [12][2]InvoicePart
	var overpaid atomic.Int64
	var callers sync.WaitGroup
	for request := range rows {
		for i, books := range replicas {
			callers.Go(func() {
				var err error
				rows[request][i], err = books.pay(ctx, PartPayment{Account: "ann", Request: fmt.Sprint(request), Invoice: "7", Cents: 10})
				if errors.Is(err, errOverpaid) {
					overpaid.Add(1)
				} else if err != nil {
					t.Error(err)
				}
			})
		}
	}
	callers.Wait()

	dues := map[int]bool{}
	for _, answers := range rows {
		assert.Equal(t, answers[0], answers[1])
		if answers[0].Turn > 0 {
			dues[answers[0].Due] = true
		}
	}
	assert.Equal(t, len(dues), 10)
	assert.Equal(t, overpaid.Load(), 4)
	assert.Equal(t, assert.Value(replicas[1].box.State(ctx, "ann")), 0)
}
