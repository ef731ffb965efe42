package sheetstore_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// The prefixes of the titles of the hidden tables. That of the records comes first in the file.
const (
	hiddenRecords = "_typed_sheets_data_accounts_"
	hiddenRows    = "_typed_sheets_data_accounts_rows"
)

const oldBody = `"old"`

// expireOld removes the rows that have oldBody.
func expireOld(t *testing.T, e durable.Engine) (int, error) {
	isOld := func(_ string, entry outbox.Entry[string]) bool { return entry.Row == "old" }
	return outbox.OnEngine[string](e).Expire(within(t, time.Hour), isOld)
}

// addOldRows gives each key a record and an old row for each ID. The keys take turns. The tables must be empty.
func (b book) addOldRows(t *testing.T, keys, ids []string) {
	t.Helper()

	var records, rows [][]any
	for _, key := range keys {
		records = append(records, []any{key, nil, "{}", "projected", nil, nil, 1, 1, 1})
	}
	for _, id := range ids {
		for _, key := range keys {
			rows = append(rows, []any{key + "/" + id, key, id, oldBody, 1, 1})
		}
	}

	for title, cells := range map[string][][]any{b.title(hiddenRecords): records, b.title(hiddenRows): rows} {
		assert.Must(t, b.Edit(b.id, func(e *sheetstest.Editor) {
			e.Tab(title).InsertRows(1, len(cells))
			for i, row := range cells {
				e.Tab(title).SetRow(1+i, 0, row...)
			}
		}))
	}
}

// overwrite sets a cell of a hidden table, as a person would. Row 0 is the header.
func (b book) overwrite(t *testing.T, table string, row int, header string, value any) {
	t.Helper()
	title := b.title(table)
	column := slices.Index(b.Rows(b.id, title)[0], any(header))
	assert.Must(t, b.Edit(b.id, func(e *sheetstest.Editor) { e.Tab(title).SetRow(row, column, value) }))
}

func (b book) tasks() int { return len(b.Rows(b.id, "_typed_sheets_task_queue")) - 1 }

// beforeRequests calls interfere before each request, except for those that it makes itself.
func (b book) beforeRequests(interfere func(sheetstest.Call)) {
	var interfering atomic.Bool
	b.SetFaults(func(call sheetstest.Call) sheetstest.Fault {
		return sheetstest.Fault{Before: func() {
			if interfering.CompareAndSwap(false, true) {
				defer interfering.Store(false)
				interfere(call)
			}
		}}
	})
}

func TestRequestsAndTasksOfAnExpiry(t *testing.T) {
	for _, keys := range []int{1, 30} {
		t.Run(fmt.Sprint(keys), func(t *testing.T) {
			withBook(t, func(t *testing.T, b book) {
				b.addOldRows(t, numbered(keys), numbered(2))
				e := b.engine(t)
				before := assert.Value(e.Read(t.Context(), "0"))

				b.ResetStats()
				equals(t, 2*keys)(expireOld(t, e))
				assert.Equal(t, b.writes(), 4) // The table, the comparison, and two for the transaction.
				assert.Equal(t, b.tasks(), 3*keys)
				equals(t, before)(e.Read(t.Context(), "0"))
			})
		})
	}
}

// Before the nth write of an expiry, another process replaces a row by a new one, which has version 1 too.
func TestExpirySparesARowThatIsReplacedMeanwhile(t *testing.T) {
	tests := []struct {
		name              string
		writes            int
		stamps, deleteKey bool
	}{
		{"guarded, key deleted", 4, false, true},
		{"guarded, row removed", 4, false, false},
		{"stamped", 8, true, false},
	}
	for _, test := range tests {
		for nth := 2; nth <= test.writes; nth++ {
			t.Run(fmt.Sprint(test.name, "/", nth), func(t *testing.T) {
				withBook(t, func(t *testing.T, b book) {
					b.quota = -1
					b.addOldRows(t, []string{"ann", "bob"}, numbered(2))
					if test.stamps {
						b.overwrite(t, hiddenRecords, 2, "format", 2)
					}

					ctx, other := t.Context(), b.engine(t)
					replacement := []durable.StoredRow{{ID: "1", Body: []byte(`"new"`)}}
					b.Inject(sheetstest.OpBatchUpdate, nth, sheetstest.Fault{Before: func() {
						fence := backends.Fence(1)
						if test.deleteKey {
							assert.NoError(t, other.Delete(ctx, "ann", fence))
							fence = 0
						} else {
							assert.NoError(t, other.RemoveRows(ctx, "ann", fence, []string{"1"}))
						}
						assert.NoError(t, assert.Err(other.(rowCommitter).CommitWithRows(ctx, "ann", fence, []byte("{}"), replacement)))
					}})

					assert.Must(t, assert.Err(expireOld(t, b.engine(t))))
					equals(t, replacement)(other.Rows(ctx, "ann"))
					assert.Equal(t, len(assert.Value(other.Rows(ctx, "bob"))), 0)
				})
			})
		}
	}
}

// Another process commits to the key between each comparison and its transaction.
func TestExpiryIsOvertakenOnlyOnce(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		b.quota = -1
		b.addOldRows(t, []string{"ann"}, numbered(3))

		other, fence, afterRead := b.engine(t), backends.Fence(1), false
		b.beforeRequests(func(call sheetstest.Call) {
			if !call.Write {
				return
			}
			if afterRead && fence < 20 {
				fence = commit(t, other, "ann", fence, "{}")
			}
			afterRead = !strings.Contains(string(call.Body), "createDeveloperMetadata")
		})

		equals(t, 3)(expireOld(t, b.engine(t)))
		b.SetFaults(nil)
		assert.Equal(t, assert.Value(b.queue(t).ReadTaskQueueStatus(t.Context())).Failed, 1)
	})
}

// No other process takes part, because races would add random waits to the pauses.
func TestExpiryLeavesTimeToAnotherProcess(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		b.quota = -1
		b.addOldRows(t, []string{"ann"}, numbered(1))
		b.overwrite(t, hiddenRecords, 1, "format", 2) // The row then needs a stamp.

		pauses, last := 0, time.Now()
		b.SetFaults(func(sheetstest.Call) sheetstest.Fault {
			if time.Since(last) > 10*time.Second {
				pauses++
			}
			last = time.Now()
			return sheetstest.Fault{Delay: time.Second}
		})

		equals(t, 1)(expireOld(t, b.engine(t)))
		assert.Equal(t, pauses, 3) // After the scan, the comparison and the stamp.
	})
}

func TestExpiryReportsADamagedRow(t *testing.T) {
	tests := []struct {
		header  string
		value   any
		removed int
	}{
		{"format", 2, 4},
		{"body", "base64:secret!", 4},
		{"body", nil, 4},
		{"id", "2", 4},
		{"key", "typo", 4},
		{"_version", "x", 4},
		{"record", nil, 5}, // The row is no longer one of ann's, so it does not hold up her next one.
	}
	for _, test := range tests {
		t.Run(test.header, func(t *testing.T) {
			withBook(t, func(t *testing.T, b book) {
				b.addOldRows(t, []string{"ann", "bob"}, numbered(3))
				b.overwrite(t, hiddenRows, 3, test.header, test.value)

				removed, err := expireOld(t, b.engine(t))
				assert.Equal(t, removed, test.removed)
				assert.ErrorIs(t, err, backends.ErrUndecodable)
				assert.NotContains(t, fmt.Sprint(err), "secret")
				assert.Equal(t, len(b.Rows(b.id, b.title(hiddenRows))), 1+6-test.removed)
			})
		})
	}
}

func TestExpiryLeavesADamagedRecordAlone(t *testing.T) {
	for _, header := range []string{"key", "format", "_version"} {
		t.Run(header, func(t *testing.T) {
			withBook(t, func(t *testing.T, b book) {
				b.addOldRows(t, []string{"ann"}, numbered(2))
				b.overwrite(t, hiddenRecords, 1, header, "x")
				before := b.Rows(b.id, b.title(hiddenRecords))

				equals(t, 2)(expireOld(t, b.engine(t)))
				assert.DeepEqual(t, b.Rows(b.id, b.title(hiddenRecords)), before)
			})
		})
	}
}
