// Metering adds up usage records from a CSV file, and prints each customer's total.
//
//	go run . /tmp/usage.db usage.csv
//
// The file has the columns id, customer and units. Customers are compared letter by letter, and each
// ID of a customer counts once. So the program can be killed and run again at any time, also on a file
// that overlaps an earlier one.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"slices"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
)

// chunk is how many records are submitted at once. It bounds the memory.
const chunk = 20_000

type meters = goferry.Service[int64, int64, int64]

func decide(total, units int64) ([]int64, error) {
	if total+units < total {
		return nil, goferry.Rejection("the total would overflow")
	}
	return []int64{units}, nil
}

func evolve(total, units int64) int64 { return total + units }

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("usage: metering DATABASE FILE.csv")
	}
	if err := run(context.Background(), os.Args[1], os.Args[2], os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, database, path string, out io.Writer) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	db, err := sqlite.Open(ctx, database, sqlite.Config{})
	if err != nil {
		return err
	}
	defer db.Close()
	service, err := goferry.Open(ctx, db, goferry.Define("usage", decide, evolve))
	if err != nil {
		return err
	}
	defer service.Close(ctx)
	if err := ingest(ctx, service, file); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return printTotals(ctx, service, out)
}

// ingest stops at the first record that fails. It needs no checkpoint of its own: after a restart,
// the IDs identify the records that are already stored.
func ingest(ctx context.Context, service *meters, file io.Reader) error {
	records, err := newReader(file)
	for done := 0; err == nil; log.Printf("%d records stored", done) {
		var requests []goferry.Request[int64]
		var lines []int
		requests, lines, err = records.read(chunk)
		_, errs := service.SubmitAll(ctx, requests)
		for i, err := range errs {
			if err != nil {
				return fmt.Errorf("line %d: %w", lines[i], err)
			}
		}
		done += len(requests)
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func printTotals(ctx context.Context, service *meters, out io.Writer) error {
	var customers []string
	for customer, err := range service.Keys(ctx) {
		if err != nil {
			return err
		}
		customers = append(customers, customer)
	}
	slices.Sort(customers)
	for _, customer := range customers {
		total, _, err := service.State(ctx, customer)
		if err == nil {
			_, err = fmt.Fprintf(out, "%s\t%d\n", customer, total)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
