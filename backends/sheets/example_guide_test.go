package sheets_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"sync"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/tables"
)

type User struct {
	tables.Model `sheet:"Users"`
	Email        string `sheet:"email,key"`
	Name         string `sheet:"name"`
}

// serve sets up the spreadsheet, and keeps it in order while handle uses the table.
func serve(ctx context.Context, service *sheetsv4.Service, spreadsheetID string, handle func(tables.Table[User]) error) error {
	queue := sheets.Open(service, spreadsheetID, sheets.Config{
		Tables:  []sheets.Table{tables.Schema[User]()},
		Sync:    sheets.SyncSweeper,
		Cleanup: &sheets.CleanupOptions{DiscardConflictsAfter: time.Hour},
	})
	defer queue.Close(ctx)

	if err := queue.Initialize(ctx); errors.Is(err, sheets.ErrVisibleHeader) {
		slog.WarnContext(ctx, "starting with a damaged header", "error", err) // A job must return the error instead.
	} else if err != nil {
		return err
	}

	background, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = queue.Run(background, nil) })
	defer running.Wait()
	defer stop()

	if err := handle(tables.Of[User](tables.NewDB(queue))); err != nil {
		return err
	}
	return queue.SyncProjection(ctx, "Users") // Run does this about every 15 seconds.
}

func signUp(ctx context.Context, users tables.Table[User], email, name string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // Enough for one instance; allow 25 s for two.
	defer cancel()
	return users.Insert(ctx, &User{Email: email, Name: name})
}

// From an empty spreadsheet to visible rows.
func Example_setup() {
	ctx := context.Background()
	server := sheetstest.New(sheetstest.Options{})
	service, err := server.Service(ctx)
	if err != nil {
		log.Fatal(err)
	}
	id := server.Create("Shop")
	err = serve(ctx, service, id, func(users tables.Table[User]) error {
		return signUp(ctx, users, "ann@example.com", "Ann")
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(server.Rows(id, "Users"))
	// Output: [[email name] [ann@example.com Ann]]
}

// A row that a person enters in the visible sheet becomes a row of the table.
func ExampleEditPolicy() {
	ctx := context.Background()
	server := sheetstest.New(sheetstest.Options{})
	service, err := server.Service(ctx)
	if err != nil {
		log.Fatal(err)
	}
	id := server.Create("Shop")
	table := tables.Schema[User]()
	table.Edits = sheets.ImportEdits
	queue := sheets.Open(service, id, sheets.Config{Quota: -1, Tables: []sheets.Table{table}, Sync: sheets.SyncSweeper})
	err = errors.Join(
		queue.Initialize(ctx),
		server.Edit(id, func(e *sheetstest.Editor) { e.Tab("Users").SetRow(1, 0, "bob@example.com", "Bob") }),
		queue.SyncProjection(ctx, "Users"),
	)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(queue.ReadCanonical(ctx, "Users"))
	// Output: [map[_version:1 email:bob@example.com name:Bob]] <nil>
}
