package sheetstore_test

import (
	"fmt"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

const (
	withCopy    = `{"outbox":[{"id":"0","row":"old"}],"version":1,"state":0}`
	withoutCopy = `{"version":1,"state":0}`
)

// addCopies adds keys with one old row, of which their records have a copy.
func (b book) addCopies(t *testing.T, keys int) {
	b.addOldRows(t, numbered(keys), numbered(1))
	for i := range keys {
		b.overwrite(t, hiddenRecords, 1+i, "body", withCopy)
	}
}

func TestExpiryRewritesRecordsTogether(t *testing.T) {
	for _, keys := range []int{1, 30} {
		t.Run(fmt.Sprint(keys), func(t *testing.T) {
			withBook(t, func(t *testing.T, b book) {
				b.addCopies(t, keys)
				e := b.engine(t)
				assert.Value(e.Read(t.Context(), "0"))

				b.ResetStats()
				equals(t, keys)(expireOld(t, e))
				assert.Equal(t, b.writes(), 7) // The tables, three for the rows, and three for the records.
				assert.Equal(t, b.tasks(), 3*keys)
				assert.NotContains(t, fmt.Sprint(b.Rows(b.id, b.title(hiddenRecords))), "outbox")

				b.ResetStats()
				equals(t, 0)(expireOld(t, e))
				assert.Equal(t, b.writes(), 1)
			})
		})
	}
}

// Another process commits before the records are compared, or between that and their transaction.
func TestExpirySparesARecordThatIsWrittenMeanwhile(t *testing.T) {
	for _, nth := range []int{5, 6} {
		t.Run(fmt.Sprint(nth), func(t *testing.T) {
			withBook(t, func(t *testing.T, b book) {
				b.addCopies(t, 2)
				other := b.engine(t)
				b.Inject(sheetstest.OpBatchUpdate, nth, sheetstest.Fault{Before: func() {
					assert.NoError(t, assert.Err(other.Commit(t.Context(), "0", 1, durable.StoredRecord{Body: []byte("newer")})))
				}})

				equals(t, 2)(expireOld(t, b.engine(t)))
				assert.Equal(t, string(assert.Value(other.Read(t.Context(), "0")).Body), "newer")
				assert.Equal(t, string(assert.Value(other.Read(t.Context(), "1")).Body), withoutCopy)
			})
		})
	}
}

func TestExpiryOutlastsOneFailedRequest(t *testing.T) {
	for nth := 1; nth <= 7; nth++ {
		t.Run(fmt.Sprint(nth), func(t *testing.T) {
			withBook(t, func(t *testing.T, b book) {
				b.addCopies(t, 2)
				b.Inject(sheetstest.OpBatchUpdate, nth, sheetstest.Fault{Kind: sheetstest.CutAnswer})

				equals(t, 2)(expireOld(t, b.engine(t)))
				assert.NotContains(t, fmt.Sprint(b.Rows(b.id, b.title(hiddenRecords))), "outbox")
			})
		})
	}
}
