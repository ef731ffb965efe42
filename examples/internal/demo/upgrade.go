package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/fold"
)

// earlierAccount decodes an account that projectedwrites or projectedrows stored in any release up to 0.10.
type earlierAccount struct {
	// Release 0.1 stored only this field.
	Entries []ledger.Entry `json:"entries,omitempty"`

	Statement ledger.Statement                    `json:"statement"`
	Recent    fold.Recent[string, ledger.Receipt] `json:"recent"`
	// New has the account's latest entries, in order and without a gap. Any of them may lack its row.
	New []ledger.Entry `json:"new,omitempty"`
	// Imported has the receipts of the entries that release 0.1 booked.
	Imported map[string]ledger.Receipt `json:"imported,omitempty"`
}

// asOfLastRelease converts an account of release 0.1, and returns any other as it is.
func (a earlierAccount) asOfLastRelease() earlierAccount {
	if len(a.Entries) == 0 {
		return a
	}

	next := earlierAccount{Imported: map[string]ledger.Receipt{}}
	for number, e := range a.Entries {
		next.Imported[e.ID] = ledger.Receipt{Number: number, Cents: e.Cents}
		next.Statement = ledger.Statement{Entries: number + 1, Cents: next.Statement.Cents + e.Cents}
	}
	return next
}

// receipts returns every receipt that the record can tell, by ID.
func (a earlierAccount) receipts() map[string]ledger.Receipt {
	receipts := map[string]ledger.Receipt{}
	for _, id := range a.Recent.IDs() {
		receipts[id], _ = a.Recent.Find(id)
	}

	// A long outage has pushed some of these out of the window, and one may then have been booked again. Going
	// backwards leaves its first receipt.
	firstNumber := a.Statement.Entries - len(a.New)
	for i, e := range slices.Backward(a.New) {
		receipts[e.ID] = ledger.Receipt{Number: firstNumber + i, Cents: e.Cents}
	}

	maps.Copy(receipts, a.Imported)
	return receipts
}

// numberedRow is a row of projectedrows, or of the archive.
type numberedRow struct {
	ID      string `json:"id"`
	Account string `json:"account"`
	Cents   int64  `json:"cents"`
	Number  int    `json:"n"`
}

// numberedRows returns the rows of an account's receipts, the oldest first.
func numberedRows(account string, receipts map[string]ledger.Receipt) []numberedRow {
	var rows []numberedRow
	for id, receipt := range receipts {
		rows = append(rows, numberedRow{ID: id, Account: account, Cents: receipt.Cents, Number: receipt.Number})
	}
	slices.SortFunc(rows, func(a, b numberedRow) int { return cmp.Compare(a.Number, b.Number) })
	return rows
}

// UnknownNumber is the number in the receipt of an entry that had left the window of an earlier release. That
// release did not keep its number, and the order of the rows does not tell it, because throttled rows come late.
const UnknownNumber = -1

// rowCodec is the JSON codec of rows, except that a row without a number gets [UnknownNumber] instead of 0.
func rowCodec[Row rowLike]() codec.Codec[Row, []byte] {
	type anyRow struct {
		ledger.Entry
		Number *int `json:"n"`
	}
	anyRows := codec.JSON[anyRow]()

	return codec.Codec[Row, []byte]{Encode: codec.JSON[Row]().Encode, Decode: func(stored []byte) (Row, error) {
		row, err := anyRows.Decode(stored)
		number := UnknownNumber
		if row.Number != nil {
			number = *row.Number
		}
		return Row{ID: row.ID, Account: row.Account, Cents: row.Cents, Number: number}, err
	}}
}

// upgradeFunc converts the record of one account. It replaces the record last, under its fence, so it can be
// interrupted and repeated.
type upgradeFunc func(ctx context.Context, engine durable.Engine, account string, old backends.Record[earlierAccount]) error

// upgradeAll calls upgrade for each record in the format of an earlier release.
func upgradeAll(ctx context.Context, engine durable.Engine, upgrade upgradeFunc) error {
	records := bodiesOf[earlierAccount](engine)
	upgradeOne := func(account string) error {
		old, err := records.Read(ctx, account)
		switch {
		case errors.Is(err, backends.ErrUndecodable):
			return nil // It is current. If it is damaged instead, the example's own read says so.
		case err != nil:
			return err
		}
		old.Body = old.Body.asOfLastRelease()
		return upgrade(ctx, engine, account, old)
	}

	for account, err := range records.Keys(ctx) {
		if err != nil {
			return err
		}

		err = upgradeOne(account)
		for errors.Is(err, backends.ErrConflict) { // Another process has written the record.
			err = upgradeOne(account)
		}
		if err != nil {
			return fmt.Errorf("convert the accounts of an earlier release: %w", err)
		}
	}
	return nil
}

// upgradeForView moves the receipts of release 0.1 to the archive. The window stays in the record.
func upgradeForView(ctx context.Context, engine durable.Engine, account string, old backends.Record[earlierAccount]) error {
	if len(old.Body.Imported) == 0 {
		return nil
	}
	if err := addToArchive(ctx, engine, numberedRows(account, old.Body.Imported)); err != nil {
		return err
	}

	next := old.Body
	next.Imported = nil
	return replaceBody(ctx, engine, account, old, next)
}

// upgradeForRows writes the rows that are missing, and moves all receipts to the archive.
func upgradeForRows(ctx context.Context, engine durable.Engine, account string, old backends.Record[earlierAccount]) error {
	rows := numberedRows(account, old.Body.receipts())
	if err := cmp.Or(bodiesOf[earlierAccount](engine).Put(ctx, account, rows)...); err != nil {
		return err
	}
	if err := addToArchive(ctx, engine, rows); err != nil {
		return err
	}

	// The empty outbox is stored too. Because of it an earlier release rejects the record, instead of finding no
	// window and booking duplicates.
	type accountWithOutbox struct {
		Statement ledger.Statement `json:"statement"`
		Outbox    []numberedRow    `json:"outbox"`
	}
	return replaceBody(ctx, engine, account, old, accountWithOutbox{Statement: old.Body.Statement})
}

// replaceBody stores body in place of old. The record stays pending if it was.
func replaceBody[B any](ctx context.Context, engine durable.Engine, account string, old backends.Record[earlierAccount], body B) error {
	_, err := bodiesOf[B](engine).Commit(ctx, account, backends.Record[B]{Fence: old.Fence}, backends.Record[B]{Body: body})
	return err
}

// bodiesOf returns a store that reads and writes the records of engine as B.
func bodiesOf[B any](engine durable.Engine) *durable.RowStore[string, B, string, numberedRow] {
	return durable.NewRows[string](engine, yieldNothing[B], func(row numberedRow) string { return row.ID })
}
