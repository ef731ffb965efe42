package recipes

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry"
)

// posting is a command and its event. A live command has only Cents. Do not let clients set Imported.
type posting struct {
	Cents    int64
	At       time.Time `json:",omitzero"`
	Imported bool      `json:",omitzero"`
}

// ledgerService has one key per account, whose state is the balance.
type ledgerService = goferry.Service[int64, posting, posting]

const errFunds = goferry.Rejection("insufficient funds")

func defineLedger(name string) goferry.Definition[int64, posting, posting] {
	return goferry.Define(name, decidePosting, func(balance int64, p posting) int64 { return balance + p.Cents })
}

func decidePosting(balance int64, p posting) ([]posting, error) {
	if p.Imported {
		return []posting{p}, nil // It has happened, whatever today's rules say.
	}
	if balance+p.Cents < 0 {
		return nil, errFunds
	}

	return []posting{{Cents: p.Cents, At: time.Now().UTC()}}, nil
}

// oldPosting is a row of the system that goferry replaces.
type oldPosting struct {
	ID, Account string
	Cents       int64
	At          time.Time
}

// importPostings takes rows that are sorted by time. After an error or a crash, call it again with the same rows.
//
// The ID and the whole command are derived from the row, with the time in UTC, so that a repeated import sends the same
// requests. It is safe to repeat for as long as retention keeps the IDs. Submit a large history in chunks.
//
// Finish the import of a key before it gets live commands, because entries stay in the order of their commits.
func importPostings(ctx context.Context, ledger *ledgerService, rows []oldPosting) error {
	var requests []goferry.Request[posting]
	for _, row := range rows {
		command := posting{Cents: row.Cents, At: row.At.UTC(), Imported: true}
		requests = append(requests, goferry.Request[posting]{Key: row.Account, ID: "import-" + row.ID, Command: command})
	}

	_, errs := ledger.SubmitAll(ctx, requests)

	for i, err := range errs {
		// ErrTrimmed means that the row was imported earlier, and that its entry has been trimmed since.
		if err != nil && !errors.Is(err, goferry.ErrTrimmed) {
			return fmt.Errorf("row %q: %w", rows[i].ID, err)
		}
	}

	return nil
}
