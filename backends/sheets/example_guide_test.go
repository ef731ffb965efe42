package sheets_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"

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

func signUp(ctx context.Context, service *sheetsv4.Service, spreadsheetID string) error {
	queue := sheets.Open(service, spreadsheetID, sheets.Config{
		Tables:  []sheets.Table{tables.Schema[User]()},
		Sync:    sheets.SyncSweeper,
		Cleanup: &sheets.CleanupOptions{},
	})
	defer queue.Close(ctx)
	if err := queue.Initialize(ctx); err != nil {
		return err
	}
	background, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = queue.Run(background, nil) })
	defer running.Wait()
	defer stop()

	users := tables.Of[User](tables.NewDB(queue))
	if err := users.Insert(ctx, &User{Email: "ann@example.com", Name: "Ann"}); err != nil {
		return err
	}
	return queue.SyncProjection(ctx, "Users") // Run would do this in about 15 seconds.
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
	if err := signUp(ctx, service, id); err != nil {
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
	queue := sheets.Open(service, id, sheets.Config{Tables: []sheets.Table{table}, Sync: sheets.SyncSweeper})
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
