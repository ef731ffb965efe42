package recipes

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim/servicesim"
)

var longAgo = time.Date(1990, 1, 2, 3, 4, 5, 6, time.UTC)

func TestImportingHistory(t *testing.T) {
	// The first row is an overdraft, which today's rule would reject.
	rowsIn := func(zone *time.Location) []oldPosting {
		return []oldPosting{{"7", "ann", -5, longAgo.In(zone)}, {"8", "ann", 9, longAgo.Add(time.Hour).In(zone)}}
	}

	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx := t.Context()

		for _, name := range []string{"euros", "dollars"} {
			ledger := open(t, db, defineLedger(name))

			// The import is interrupted, and repeated on a machine in another time zone.
			assert.Must(t, importPostings(ctx, ledger, rowsIn(time.UTC)[:1]))
			assert.Must(t, importPostings(ctx, ledger, rowsIn(time.FixedZone("", 3600))))
			assert.Must(t, assert.Err(ledger.Submit(ctx, "ann", "7", posting{Cents: -1})))

			ledger = open(t, db, rebuilt(defineLedger(name)))
			assert.Equal(t, stateOf(t, ledger, "ann"), 3)

			entries, err := ledger.History(ctx, "ann", 0, 9)
			assert.Must(t, err)

			var times []time.Time
			for _, entry := range entries {
				times = append(times, entry.Events[0].At)
				assert.Equal(t, entry.Time.Year(), time.Now().UTC().Year())
			}
			assert.EqualSlices(t, times, []time.Time{longAgo, longAgo.Add(time.Hour), time.Now().UTC()})
		}
	})
}

func TestResumingAnImportAfterATrim(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx := t.Context()
		ledger := open(t, db, defineLedger("ledger"))
		rows := []oldPosting{{"a", "ann", 1, longAgo}, {"b", "ann", 2, longAgo}, {"c", "ann", 4, longAgo}}

		assert.Must(t, importPostings(ctx, ledger, rows[:2]))
		assert.Must(t, assert.Err(ledger.Trim(ctx, "ann", 1)))
		assert.Must(t, importPostings(ctx, ledger, rows))
		assert.Equal(t, stateOf(t, ledger, "ann"), 7)

		// Any other error is reported, with its row.
		rows[1].Cents = 3
		err := importPostings(ctx, ledger, rows)
		assert.ErrorIs(t, err, goferry.ErrMismatch)
		assert.Equal(t, strings.HasPrefix(err.Error(), `row "b": `), true)
	})
}

func TestImportingHistoryUnderFaults(t *testing.T) {
	t.Parallel()
	commands := rapid.SampledFrom([]posting{{Cents: 5}, {Cents: -5}, {Cents: -7, At: longAgo, Imported: true}})
	ledger := servicesim.For(defineLedger("ledger"), commands)

	ledger.Invariant = func(o servicesim.Outcome) error {
		for _, entry := range ledger.Entries(o) {
			command, _ := entry.Command.(posting)
			if command.Imported && (len(entry.Events) != 1 || !entry.Events[0].At.Equal(longAgo)) {
				return fmt.Errorf("an imported posting has the events %v", entry.Events)
			}
		}

		return nil
	}

	servicesim.Check(t, ledger)
}
