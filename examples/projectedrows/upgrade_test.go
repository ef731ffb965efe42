package main

import (
	"strconv"
	"strings"
	"testing"

	"github.com/goferry/goferry/examples/internal/demo"
	"github.com/goferry/goferry/examples/internal/demo/demotest"
	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/internal/assert"
)

// In this dump, account-0 has 1,010 entries. Those from 2 to 9 have left the window, and the last five have no row.
const (
	windowDump        = "testdata/00096c9a.sql"
	windowDumpEntries = 1015
)

// firstReleaseReceipts returns the receipts of testdata/38d6b10.sql.
func firstReleaseReceipts() demotest.Receipts {
	return demotest.Receipts{
		"account-0": {"1-2": {Number: 0, Cents: 1109}, "1-4": {Number: 1, Cents: -7371}},
		"account-1": {
			"1-1": {Number: 0, Cents: -9527}, "1-0": {Number: 1, Cents: -8218},
			"1-3": {Number: 2, Cents: 1806}, "1-5": {Number: 3, Cents: -8502},
		},
	}
}

// windowDumpReceipts returns the receipts of windowDump. It does not tell the numbers from 2 to firstKnown-1.
func windowDumpReceipts(firstKnown int) demotest.Receipts {
	receipts := firstReleaseReceipts()
	receipts["account-1"]["4"] = ledger.Receipt{Number: 4, Cents: 4}
	for n := 2; n < 1010; n++ {
		receipt := ledger.Receipt{Number: n, Cents: int64(n)}
		if n < firstKnown {
			receipt.Number = demo.UnknownNumber
		}
		receipts["account-0"][strconv.Itoa(n)] = receipt
	}
	return receipts
}

func TestEntriesOfTheFirstReleaseKeepTheirReceipts(t *testing.T) {
	t.Parallel()
	demotest.Duplicates(t, build, demotest.Restore(t, "testdata/38d6b10.sql"), firstReleaseReceipts(), 6)
}

func TestAWindowLeavesTheRecordAndKeepsItsReceipts(t *testing.T) {
	t.Parallel()
	path := demotest.Restore(t, windowDump)

	demotest.Duplicates(t, build, path, windowDumpReceipts(10), windowDumpEntries)
	assert.Equal(t, demotest.Body(t, path, "account-0"), `{"statement":{"entries":1010,"cents":503282},"outbox":null}`)
	demotest.Duplicates(t, build, path, windowDumpReceipts(10), windowDumpEntries)
}

func TestEntriesThatLeftTheWindowDuringAnOutageKeepTheirReceipts(t *testing.T) {
	t.Parallel()
	path := demotest.Restore(t, windowDump)

	// Make it an outage that began with entry 5.
	demotest.Exec(t, path, `
		UPDATE record SET body = CAST(replace(CAST(body AS TEXT), '"new":[', '"new":[' || (
			SELECT group_concat(CAST(body AS TEXT), ',' ORDER BY CAST(id AS INTEGER)) FROM row
			WHERE key = 'account-0' AND CAST(id AS INTEGER) >= 5
		) || ',') AS BLOB) WHERE key = 'account-0';
		DELETE FROM row WHERE key = 'account-0' AND CAST(id AS INTEGER) >= 5`)

	demotest.Duplicates(t, build, path, windowDumpReceipts(5), windowDumpEntries)
}

func TestAnInterruptedUpgradeLosesNothing(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("it converts a full window six times")
	}
	tests := map[string]string{
		"the rows":    "INSERT ON row WHEN NEW.key <> ''",
		"the archive": "INSERT ON row WHEN NEW.key = ''",
		"the record":  "UPDATE ON record",
	}
	for name, write := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := demotest.Restore(t, windowDump)
			before := demotest.Body(t, path, "account-0")

			demotest.Exec(t, path, "CREATE TRIGGER fail BEFORE "+write+" BEGIN SELECT RAISE(ABORT, 'interrupted'); END")
			_, err := build(t.Context(), demo.Options{Store: "sqlite:" + path})
			if err == nil || !strings.Contains(err.Error(), "convert the accounts") {
				t.Fatalf("got %v, want a failed conversion", err)
			}
			assert.Equal(t, demotest.Body(t, path, "account-0"), before)

			demotest.Exec(t, path, "DROP TRIGGER fail")
			demotest.Duplicates(t, build, path, windowDumpReceipts(10), windowDumpEntries)
		})
	}
}
