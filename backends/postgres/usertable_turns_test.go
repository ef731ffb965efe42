package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// This file has the manual's recipe for a thing that many inputs update: an invoice that is paid in parts.

// The outbox knows only the derived ID, so the second constraint is what makes a client's request unique.
const partsSchema = `
CREATE TABLE invoice_part (
	account  text NOT NULL,
	id       text NOT NULL,
	request  text NOT NULL,
	invoice  text NOT NULL,
	cents    int NOT NULL,
	turn     int NOT NULL,
	due      int NOT NULL,
	declined bool NOT NULL,
	PRIMARY KEY (account, id),
	UNIQUE (account, request)
);
CREATE INDEX ON invoice_part (account, invoice, turn)`

// InvoicePart is a row. The first turn of an invoice issues it, and each later one is a payment.
type InvoicePart struct {
	Request, Invoice string
	Cents, Turn, Due int
	Declined         bool
}

// PartPayment is an input. Negative cents issue an invoice.
type PartPayment struct {
	Account, Request, Invoice string
	Cents                     int
	LastTurn, Due             int // The caller has read these from the invoice's latest row.
}

func (p PartPayment) id() string { return fmt.Sprint(p.Invoice, "/", p.LastTurn+1) }

func bookPart(owed int, p PartPayment) (int, InvoicePart, error) {
	row := InvoicePart{Request: p.Request, Invoice: p.Invoice, Cents: p.Cents, Turn: p.LastTurn + 1, Due: p.Due}
	if p.Cents > p.Due {
		row.Declined = true // It takes a turn too, so it is final.
		return owed, row, nil
	}

	row.Due -= p.Cents
	return owed - p.Cents, row, nil
}

type invoiceBooks struct {
	pool *pgxpool.Pool
	box  *outbox.Outbox[int, PartPayment, InvoicePart]
}

// One statement must find both the request's own row and the latest, or a retry could miss its row and take another turn.
const ownAndLatest = `SELECT (SELECT id FROM invoice_part WHERE account = $1 AND request = $2), turn, due
	FROM invoice_part WHERE account = $1 AND invoice = $3 ORDER BY turn DESC LIMIT 1`

// pay returns the row of the request. Its caller should compare that with p, in case the client has reused an ID.
func (b invoiceBooks) pay(ctx context.Context, p PartPayment) (InvoicePart, error) {
	for {
		var ownID *string
		err := b.pool.QueryRow(ctx, ownAndLatest, p.Account, p.Request, p.Invoice).Scan(&ownID, &p.LastTurn, &p.Due)
		if err != nil {
			return InvoicePart{}, err
		}

		if ownID != nil { // This is a retry. Unlike the query, Lookup waits for a synchronous standby.
			row, found, err := b.box.Lookup(ctx, p.Account, *ownID)
			if err != nil || found {
				return row, err
			}
			continue
		}

		outcome, err := b.box.Submit(ctx, p)
		if err != nil || outcome.Result.Row.Request == p.Request {
			return outcome.Result.Row, err
		}
		// Another request has taken the turn.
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

// withInvoice returns two processes, and what counts their requests. The invoice 7 of ann has 100 cents due.
func withInvoice(t *testing.T) ([2]invoiceBooks, *statements) {
	t.Helper()
	config, sent := newSchema(t), new(statements)
	pool := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
		c.ConnConfig.RuntimeParams["search_path"] = pgx.Identifier{config.Schema}.Sanitize()
		c.ConnConfig.Tracer = sent
	})
	open(t, pool, config)
	assert.Value(pool.Exec(t.Context(), partsSchema))

	replicas := [2]invoiceBooks{openInvoiceBooks(t, pool, config), openInvoiceBooks(t, pool, config)}
	assert.Value(replicas[0].box.Submit(t.Context(), partOf("issue", -100)))
	return replicas, sent
}

func partOf(request string, cents int) PartPayment {
	return PartPayment{Account: "ann", Request: request, Invoice: "7", Cents: cents}
}

// Each of twelve requests reaches two processes at once, and the invoice covers ten of them.
func TestADerivedIDProtectsTheReadOfTheLatestRow(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	replicas, _ := withInvoice(t)

	var rows [12][2]InvoicePart
	var callers sync.WaitGroup
	for request := range rows {
		for i, books := range replicas {
			callers.Go(func() {
				var err error
				rows[request][i], err = books.pay(ctx, partOf(fmt.Sprint(request), 10))
				assert.NoError(t, err)
			})
		}
	}
	callers.Wait()

	dues, declined := map[int]bool{}, 0
	for _, answers := range rows {
		assert.Equal(t, answers[0], answers[1])
		if answers[0].Declined {
			declined++
		} else {
			dues[answers[0].Due] = true
		}
	}
	assert.Equal(t, len(dues), 10)
	assert.Equal(t, declined, 2)
	assert.Equal(t, assert.Value(replicas[1].box.State(ctx, "ann")), 0)
}

func TestADeclineThatTakesATurnIsFinal(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	replicas, _ := withInvoice(t)

	declined := assert.Value(replicas[0].pay(ctx, partOf("early", 150)))
	assert.Equal(t, declined, InvoicePart{Request: "early", Invoice: "7", Cents: 150, Turn: 2, Due: 100, Declined: true})

	assert.Equal(t, assert.Value(replicas[0].pay(ctx, partOf("surcharge", -100))).Due, 200)
	assert.Equal(t, assert.Value(replicas[1].pay(ctx, partOf("early", 150))), declined)
	assert.Equal(t, assert.Value(replicas[1].pay(ctx, partOf("late", 150))).Due, 50)
}

// A request that is reused for another invoice gets another ID, and its two calls may both have read before either has written.
func TestARequestTakesOnlyOneTurn(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	replicas, _ := withInvoice(t)
	books := replicas[0]

	assert.Value(books.box.Submit(ctx, PartPayment{Account: "ann", Request: "issue 8", Invoice: "8", Cents: -100}))
	first := assert.Value(books.pay(ctx, partOf("a", 10)))

	reused := PartPayment{Account: "ann", Request: "a", Invoice: "8", Cents: 10, LastTurn: 1, Due: 100}
	assert.Equal(t, failure.IsBadInput(assert.Err(books.box.Submit(ctx, reused))), true)
	assert.Equal(t, assert.Value(books.pay(ctx, reused)), first)
	assert.Equal(t, assert.Value(books.pay(ctx, partOf("a", 90))).Cents, 10)
	assert.Equal(t, assert.Value(books.box.State(ctx, "ann")), 190)
}

// A stored rejection would answer every later request for its turn.
func TestTurnsWorkWithSubmitInOrder(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	replicas, _ := withInvoice(t)
	books := replicas[0]

	// submit reads the latest row for each line, submits those that have no row yet, and returns the rows that answer them.
	submit := func(lines ...PartPayment) (rows []InvoicePart) {
		var open []PartPayment
		for _, p := range lines {
			var ownID *string
			assert.Must(t, books.pool.QueryRow(ctx, ownAndLatest, p.Account, p.Request, p.Invoice).Scan(&ownID, &p.LastTurn, &p.Due))
			if ownID == nil {
				open = append(open, p)
			}
		}

		outcomes, errs := books.box.SubmitInOrder(ctx, open)
		assert.Must(t, errors.Join(errs...))
		for _, outcome := range outcomes {
			assert.Must(t, outcome.Result.Rejection)
			rows = append(rows, outcome.Result.Row)
		}
		return rows
	}

	declined := InvoicePart{Request: "too much", Invoice: "7", Cents: 150, Turn: 2, Due: 100, Declined: true}
	assert.Equal(t, [2]InvoicePart(submit(partOf("too much", 150), partOf("fair", 60))), [2]InvoicePart{declined, declined})

	fair := InvoicePart{Request: "fair", Invoice: "7", Cents: 60, Turn: 3, Due: 40}
	assert.EqualSlices(t, submit(partOf("too much", 150), partOf("fair", 60)), []InvoicePart{fair})
	assert.Equal(t, assert.Value(replicas[1].pay(ctx, partOf("too much", 150))), declined)
	assert.Equal(t, assert.Value(replicas[1].box.State(ctx, "ann")), 40)
}

func TestAPaymentWithoutARivalTakesTwoRoundTrips(t *testing.T) {
	t.Parallel()
	replicas, sent := withInvoice(t)

	var trips []int64 // A connection's first use, and the sweepers, add some.
	for request := range 20 {
		before := sent.trips.Load()
		assert.Value(replicas[0].pay(t.Context(), partOf(fmt.Sprint(request), 1)))
		trips = append(trips, sent.trips.Load()-before)
	}
	assert.Equal(t, slices.Min(trips), 2)
}
