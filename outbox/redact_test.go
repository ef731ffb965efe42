package outbox_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// errQuoting has the format of go-sql-driver/mysql.
var errQuoting = errors.New("Error 1062 (23000): Duplicate entry 'SECRET' for key 'iban'")

func wantRedacted(t *testing.T, err error) {
	t.Helper()
	assert.ErrorIs(t, err, errQuoting)
	assert.ErrorContains(t, err, "database error 1062")
	assert.NotContains(t, err.Error(), "SECRET")
}

func TestErrFullQuotesNoRow(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := newTable()
		table.rowFault = func(Entry) error { return errQuoting }

		var log bytes.Buffer
		opened := newLedger(t, table, outbox.Config{MaxRows: 1}).open(outbox.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		assert.Value(opened.Submit(t.Context(), Payment{ID: "waits", Cents: 1}))

		_, err := opened.Submit(t.Context(), Payment{ID: "of another caller", Cents: 1})
		assert.ErrorIs(t, err, outbox.ErrFull)
		wantRedacted(t, err)

		assert.NoError(t, opened.Close(t.Context()))
		assert.Contains(t, log.String(), "batch failed", "database error 1062")
		assert.NotContains(t, log.String(), "SECRET")
	})
}

func TestAnOutcomeQuotesOnlyItsOwnRow(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]outbox.Config{
		"one Insert fails for both rows": {},
		"the second row is not sent":     {MaxRequest: 1},
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			table := newTable()
			table.rowFault = func(Entry) error { return errQuoting }
			l := newLedger(t, table, config)

			assert.Equal(t, l.mustCall(payments(0, 1)...)[0].Err, errQuoting)
			wantRedacted(t, l.mustCall(payments(1, 2)...)[0].Err)
		})
	}
}

// refusingSwaps is a table whose Swap fails with err.
type refusingSwaps struct {
	*table
	err error
}

func (r refusingSwaps) Swap(context.Context, string, string, []byte, bool) (string, error) {
	return "", r.err
}

// The texts have the formats of lib/pq, go-sql-driver/mysql and database/sql. The last two reach no server's log.
func TestTheErrorOfAFirstRunSaysWhatToFix(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		`pq: relation "records" does not exist`,
		`Error 1054 (42S22): Unknown column 'pending' in 'field list'`,
		`pq: SSL is not enabled on the server`,
		`sql: converting argument $3 type: unsupported type []string, a slice of string`,
	} {
		_, err := newLedger(t, refusingSwaps{newTable(), failure.New(text)}, outbox.Config{}).call(payments(0, 1)...)
		assert.ErrorContains(t, err, text)
	}
}
