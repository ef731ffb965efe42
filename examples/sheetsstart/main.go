// Command sheetsstart writes a first row to a spreadsheet: a fake one, or the one whose ID is its argument.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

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

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, args []string) error {
	service, id, err := connect(ctx, args)
	if err != nil {
		return err
	}
	queue := sheets.Open(service, id, sheets.Config{Tables: []sheets.Table{tables.Schema[User]()}})
	defer queue.Close(ctx)
	if err := queue.Initialize(ctx); err != nil {
		return err
	}

	users := tables.Of[User](tables.NewDB(queue))
	if err := users.Insert(ctx, &User{Email: "ann@example.com", Name: "Ann"}); err != nil {
		return err
	}
	ann, err := users.Find(ctx, "ann@example.com")
	if err != nil {
		return err
	}
	fmt.Println(ann.Email, ann.Name)

	return queue.SyncProjection(ctx, "Users") // Copies the table to the sheet that people see.
}

func connect(ctx context.Context, args []string) (service *sheetsv4.Service, id string, err error) {
	if len(args) > 0 {
		service, err = sheetsv4.NewService(ctx)
		return service, args[0], err
	}
	fake := sheetstest.New(sheetstest.Options{})
	service, err = fake.Service(ctx)
	return service, fake.Create("Shop"), err
}
