// These tests are too slow under the race detector.

//go:build !race

package sheetstore_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/rowstore"
)

func listedIDs(t *testing.T, e durable.Engine) (ids []string) {
	for _, row := range assert.Value(e.Rows(t.Context(), "ann")) {
		ids = append(ids, row.ID)
	}
	return ids
}

func scannedIDs(t *testing.T, e durable.Engine) (ids []string) {
	_, rows, err := e.(rowstore.TableReader).ReadTables(t.Context())
	assert.Must(t, err)
	for _, row := range rows {
		ids = append(ids, row.ID)
	}
	return ids
}

// Another process removes the oldest row before each request of a reader, which moves all others. Blank rows give the table its
// height: it is small, becomes small during the read, or stays large. A first page has 500 rows.
func TestReadersMissNoRowDuringAnExpiry(t *testing.T) {
	const tallestSmall = 11_001
	for _, height := range []int{tallestSmall, tallestSmall + 2, tallestSmall + 100} {
		for name, read := range map[string]func(*testing.T, durable.Engine) []string{"Rows": listedIDs, "ReadTables": scannedIDs} {
			t.Run(fmt.Sprint(height, "/", name), func(t *testing.T) {
				withBook(t, func(t *testing.T, b book) {
					b.quota = -1
					ids := numbered(560)
					b.addOldRows(t, []string{"ann"}, ids)
					b.padRows(t, height)

					queue := b.queue(t)
					db := sheetstore.New(queue)
					defer db.Close(t.Context())
					reader, other := db.Kind(kind), b.engine(t)
					for _, e := range []durable.Engine{reader, other} {
						assert.Value(e.Present(t.Context(), "ann", ids[:1]))
					}
					assert.Equal(t, queue.ReadsInPages(ledgerSheet), height > tallestSmall)

					removed := 0
					b.beforeRequests(func(sheetstest.Call) {
						oldest := rowstore.Row{Key: "ann", ID: ids[removed], Body: []byte(oldBody)}
						equals(t, 1)(other.(rowstore.Remover).RemoveUnchanged(t.Context(), []rowstore.Row{oldest}))
						removed++
					})
					got := read(t, reader)
					b.SetFaults(nil)

					assert.EqualSlices(t, got, ids[removed:])
				})
			})
		}
	}
}

// padRows inserts blank rows at the top of the hidden table of rows, until its grid has this height.
func (b book) padRows(t *testing.T, height int) {
	t.Helper()
	for _, tab := range b.Tabs(b.id) {
		if tab.Title == b.title(hiddenRows) {
			assert.Must(t, b.Edit(b.id, func(e *sheetstest.Editor) { e.Tab(tab.Title).InsertRows(1, height-int(tab.GridProperties.RowCount)) }))
		}
	}
}

// Escaping makes these keys six times as long in a request.
func TestExpirySplitsLongKeys(t *testing.T) {
	if testing.Short() {
		t.Skip("writes megabytes")
	}
	withBook(t, func(t *testing.T, b book) {
		keys := numbered(70)
		for i := range keys {
			keys[i] += strings.Repeat("<", 990)
		}
		b.addOldRows(t, keys, numbered(1))

		equals(t, len(keys))(expireOld(t, b.engine(t)))
	})
}

func TestExpiryRewritesTheRecordsOfLargeTables(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		b.addCopies(t, 2)
		b.padRows(t, 12_000)
		title := b.title(hiddenRecords)
		assert.Must(t, b.Edit(b.id, func(e *sheetstest.Editor) { e.Tab(title).InsertRows(1, 12_000) }))

		e := b.engine(t)
		assert.Value(e.Read(t.Context(), "0"))

		equals(t, 2)(expireOld(t, e))
		assert.Equal(t, string(assert.Value(e.Read(t.Context(), "1")).Body), withoutCopy)
	})
}
