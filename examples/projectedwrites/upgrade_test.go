package main

import (
	"strconv"
	"strings"
	"testing"

	"github.com/goferry/goferry/examples/internal/demo/demotest"
	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/internal/assert"
)

// firstReleaseReceipts returns the receipts of testdata/38d6b10.sql.
func firstReleaseReceipts() demotest.Receipts {
	return demotest.Receipts{
		"account-0": {"1-2": {Number: 0, Cents: 1109}, "1-4": {Number: 1, Cents: -7371}},
		"account-1": {
			"1-0": {Number: 0, Cents: -8218}, "1-1": {Number: 1, Cents: -9527},
			"1-3": {Number: 2, Cents: 1806}, "1-5": {Number: 3, Cents: -8502},
		},
	}
}

func TestEntriesOfTheFirstReleaseKeepTheirReceipts(t *testing.T) {
	t.Parallel()
	demotest.Duplicates(t, build, demotest.Restore(t, "testdata/38d6b10.sql"), firstReleaseReceipts(), 6)
}

func TestImportedEntriesKeepTheirReceiptsAndLeaveTheRecord(t *testing.T) {
	t.Parallel()
	want := firstReleaseReceipts()
	want["account-1"]["4"] = ledger.Receipt{Number: 4, Cents: 4}
	for n := 2; n < 10; n++ {
		want["account-0"][strconv.Itoa(n)] = ledger.Receipt{Number: n, Cents: int64(n)}
	}

	path := demotest.Restore(t, "testdata/00096c9a.sql")
	demotest.Duplicates(t, build, path, want, 15)
	assert.Equal(t, strings.Contains(demotest.Body(t, path, "account-0"), "imported"), false)
	demotest.Duplicates(t, build, path, want, 15)
}

// The files of earlier demos hold 1,000 IDs per account, which is more than the window of main.go.
func TestANewEntryPushesOnlyOneIDOutOfAnOldWindow(t *testing.T) {
	t.Parallel()
	var record Record
	for n := range 1000 {
		record.Body.Recent = record.Body.Recent.Add(strconv.Itoa(n), Receipt{Number: n}, 1000)
	}

	step := forDemo(nil).Fold.Step
	record, _, _ = step(record, Entry{ID: "new"})
	assert.Equal(t, len(record.Body.Recent.IDs()), 1000)

	_, answer, changed := step(record, Entry{ID: "1"})
	assert.Equal(t, answer, Answer{Receipt: Receipt{Number: 1}, Duplicate: true})
	assert.Equal(t, changed, false)
}
