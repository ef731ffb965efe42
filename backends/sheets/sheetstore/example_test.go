package sheetstore_test

import (
	"context"
	"fmt"
	"log"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type Payment struct {
	ID    string
	Euros float64
}

func (p Payment) Ident() string { return p.ID }

// Logs keeps the payments of each account, and their number as its state.
type Logs = backends.LogStore[string, int, string, Payment]

func pay(count int, p Payment, offset int64) (int, Payment, int64, bool) {
	return count + 1, p, offset, true
}

func paidBefore(e backends.At[string, Payment]) int64 { return e.Pos }

func paymentRow(account string, e backends.At[string, Payment]) sheets.Row {
	return sheets.Row{"account": account, "euros": e.Entry.Euros}
}

// Payments are committed to a log in any store, and appear in a sheet once each.
func ExampleLogView() {
	ctx := context.Background()
	server := sheetstest.New(sheetstest.Options{}) // In place of Google.
	id := server.Create("Finance")
	service, err := server.Service(ctx)
	if err != nil {
		log.Fatal(err)
	}
	queue := sheets.Open(service, id, sheets.Config{Quota: -1, Tables: []sheets.Table{sheetstore.LogTable("Payments", "account", "euros")}})
	if err := queue.Initialize(ctx); err != nil {
		log.Fatal(err)
	}
	defer queue.Close(ctx)
	db := sheetstore.New(queue)
	defer db.Close(ctx)

	view := sheetstore.LogView[Logs](db, "Payments", paymentRow)
	write := projected.OnLogs(Payment.Ident, pay, paidBefore, schedule.Recurs(5), view).Provide(memory.NewLogOf[Logs]())
	if _, err := write.Call(ctx, "acme", []Payment{{"p1", 12.5}, {"p2", 40}, {"p1", 12.5}}); err != nil {
		log.Fatal(err)
	}

	if err := queue.SyncProjection(ctx, "Payments"); err != nil { // Or queue.Run, with SyncSweeper.
		log.Fatal(err)
	}
	for _, row := range server.Rows(id, "Payments") {
		fmt.Println(row...)
	}
	// Output:
	// key account euros _origin _service
	// acme/p1 acme 12.5
	// acme/p2 acme 40
}

// A spreadsheet stores a balance and its view. A pipeline makes these calls for you.
func ExampleDB_Kind() {
	ctx := context.Background()
	server := sheetstest.New(sheetstest.Options{})
	id := server.Create("Ledger")
	service, err := server.Service(ctx)
	if err != nil {
		log.Fatal(err)
	}
	statement := func(cents int) string { return fmt.Sprint(cents, " cents") }

	config := sheets.Config{Tables: sheetstore.Tables("accounts")}
	config.Quota = -1 // The fake has none.
	queue := sheets.Open(service, id, config)
	if err := queue.Initialize(ctx); err != nil {
		log.Fatal(err)
	}
	db := sheetstore.New(queue)
	store := durable.New[string](db.Kind("accounts"), statement)
	defer queue.Close(ctx)
	defer db.Close(ctx)

	record, err := store.Commit(ctx, "acme", backends.Record[int]{}, backends.Record[int]{Body: 250, Behind: true})
	if err != nil {
		log.Fatal(err)
	}
	if err := store.Project(ctx, "acme", record); err != nil {
		log.Fatal(err)
	}
	fmt.Println(store.View(ctx, "acme"))
	// Output: 250 cents true <nil>
}
