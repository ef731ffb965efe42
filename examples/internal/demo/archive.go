package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strconv"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/examples/internal/ledger"
)

// Archive has the receipts that earlier releases kept in an account's record, where every commit paid for them.
// They cannot move into the account's rows, because a stored row never changes. So they are the rows of a key of
// their own, which is read once, at the start. A new store has none.
type Archive map[entryKey]ledger.Receipt

type entryKey struct{ account, id string }

// Find returns the receipt of an entry, and whether it is in the archive.
func (a Archive) Find(account, id string) (ledger.Receipt, bool) {
	receipt, ok := a[entryKey{account, id}]
	return receipt, ok
}

// archiveKey is the key of the archive. No account has it, because an entry without an account is rejected.
const archiveKey = ""

// archiveRecord is the body of the archive's record, which exists because ferryctl copies only the rows of keys
// that have one. Its field keeps it from being decoded as an account.
type archiveRecord struct {
	IsArchive bool `json:"archive"`
}

func archiveStore(engine durable.Engine) *durable.RowStore[string, archiveRecord, string, numberedRow] {
	id := func(row numberedRow) string { return strconv.Quote(row.Account) + row.ID }
	return durable.NewRows[string](engine, yieldNothing[archiveRecord], id)
}

// yieldNothing is the projection of a store whose rows are written only by Put.
func yieldNothing[B any](B) iter.Seq2[string, numberedRow] {
	return func(func(string, numberedRow) bool) {}
}

// addToArchive stores the receipts of rows. It can be repeated.
func addToArchive(ctx context.Context, engine durable.Engine, rows []numberedRow) error {
	store := archiveStore(engine)

	var absent backends.Record[archiveRecord]
	_, err := store.Commit(ctx, archiveKey, absent, backends.Record[archiveRecord]{Body: archiveRecord{IsArchive: true}})
	if err != nil && !errors.Is(err, backends.ErrConflict) {
		return err
	}
	return cmp.Or(store.Put(ctx, archiveKey, rows)...)
}

func readArchive(ctx context.Context, engine durable.Engine) (Archive, error) {
	rows, err := archiveStore(engine).Rows(ctx, archiveKey)
	if err != nil {
		return nil, fmt.Errorf("read the receipts of earlier releases: %w", err)
	}

	archive := make(Archive, len(rows))
	for _, row := range rows {
		archive[entryKey{row.Account, row.ID}] = ledger.Receipt{Number: row.Number, Cents: row.Cents}
	}
	return archive, nil
}
