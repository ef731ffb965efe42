package projected_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/lanedefaults"
	"github.com/goferry/goferry/projected"
)

func TestRedact(t *testing.T) {
	t.Parallel()
	const withheld = "database error, see the server log"
	tests := []struct{ cause, want string }{
		{`invalid: ERROR: invalid input syntax for type integer: "a@example.com" (SQLSTATE 22P02)`, "invalid: " + withheld + " (SQLSTATE 22P02)"},
		{"FEHLER: no credit for\na@example.com (SQLSTATE P0001)", withheld + " (SQLSTATE P0001)"},
		{`ERROR: invalid input syntax for type uuid: "a@exam`, withheld},
		{`pq: invalid input syntax for type uuid: "a@example.com"`, withheld},
		{"pq: deadlock detected\npq: no credit for a@example.com", withheld},
		{"ERROR: a@example.com (SQLSTATE P0001)\nERROR: aborted (SQLSTATE 25P02)", withheld + " (SQLSTATE 25P02)"},
		{`args[0]: unable to encode "a@example.com" into binary format`, "args[0]: unable to encode a value"},
		{`put: write exception: write errors: [E11000 dup key: { _id: "a@example.com" }]`, "put: MongoDB rejected the write"},
		{"ERROR: a@example.com is locked (SQLSTATE 55000)", withheld + " (SQLSTATE 55000)"},
		{"ERROR: a@example.com violates our credit constraint (SQLSTATE 23514)", withheld + " (SQLSTATE 23514)"},
		{`ERROR: duplicate key value violates unique constraint "u" (SQLSTATE 23505): Key (a@example.com)`, withheld + " (SQLSTATE 23505)"},
		{"错误: a@example.com (SQLSTATE 22P02)", withheld + " (SQLSTATE 22P02)"},
		{"Error 1062 (23000): Duplicate entry 'a@example.com' for key 'u'", "database error 1062"},
		{`sql: Scan error on column index 0, name "n": converting driver.Value type string ("a@example.com")`, "unable to scan a value"},
		{"error decoding key cents: 98765432100 overflows int32", "unable to decode a value"},
		{"too\tlong\n\x1b[2J", "too long [2J"},
	}
	for _, kept := range []string{
		`ERROR: relation "lines" does not exist (SQLSTATE 42P01)`,
		`ERROR: duplicate key value violates unique constraint "lines_pkey" (SQLSTATE 23505)`,
		"ERROR: value too long; the message is in the server's log (SQLSTATE 22001)",
		`FATAL: password authentication failed for user "app" (SQLSTATE 28P01)`,
		"ERROR: canceling statement due to lock timeout (SQLSTATE 55P03)",
		"unable to encode a value as int4",
		"pq: SSL is not enabled on the server",
		`pq: relation "lines" does not exist`,
		`pq: password authentication failed for user "app" (28P01)`,
	} {
		tests = append(tests, struct{ cause, want string }{kept, kept})
	}
	for _, tt := range tests {
		if got := projected.Redact(tt.cause); got != tt.want || projected.Redact(got) != got {
			t.Errorf("%q: got %q, want %q", tt.cause, got, tt.want)
		}
	}
}

// A Tail with its own connections returns driver errors that no store has redacted.
func TestStoredCausesQuoteNoValues(t *testing.T) {
	t.Parallel()
	for want, err := range map[string]error{
		"SQLSTATE 22P02":   fmt.Errorf("%w: the row of ann@example.com", dataException{}),
		"SQLSTATE P0001":   fmt.Errorf("FEHLER: %s (SQLSTATE P0001)", strings.Repeat("ann@example.com", 20)),
		"unable to encode": errors.New(`unable to encode "ann@example.com" into binary format`),
	} {
		t.Run(want, func(t *testing.T) {
			onEmptyShelf(t, func(t *testing.T, s *shelf) {
				s.commitOnly(t, 0, 1)
				sweep(t, s.sweeper(guardedView(func(context.Context, shelfRows) error { return err })))
				s.wantAfter(t, 0, 0, want)
				if got := markOf(t, s, s).Stall; strings.Contains(got, "ann@") {
					t.Errorf("the stored cause %q has a value", got)
				}
			})
		})
	}
}

// errQuoting has the format of go-sql-driver/mysql.
var errQuoting = errors.New("Error 1062 (23000): Duplicate entry 'ann@example.com' for key 'email'")

func wantRedacted(t *testing.T, text string) {
	t.Helper()
	assert.Contains(t, text, "database error 1062")
	assert.NotContains(t, text, "ann@")
}

func TestOnlyTheCallerOfABlockingEntryGetsItsValues(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	s.fail = func(backends.At[string, int]) error { return errQuoting }
	call := stockOn(onShelf.Strict()).Provide(s).Call

	own := assert.Value(call(t.Context(), "k", postings(0, 1)))[0].Err
	assert.Equal(t, own, errQuoting)

	later := assert.Value(call(t.Context(), "k", postings(1, 2)))[0].Err
	assert.ErrorIs(t, later, errQuoting)
	wantRedacted(t, later.Error())
}

func TestLogToQuotesNoValues(t *testing.T) {
	t.Parallel()
	for _, err := range []error{errQuoting, fmt.Errorf("%w: %w", projected.ErrParked, errQuoting)} {
		wantRedacted(t, logOfVisit(err))
	}
}

// cleanedError is like an error of package postgres, which keeps more messages than Redact does.
type cleanedError struct{ error }

func (cleanedError) Redacted() {}

func TestLogToKeepsWhatADeveloperMustFix(t *testing.T) {
	t.Parallel()
	for _, err := range []error{
		errors.New("pq: SSL is not enabled on the server"),
		cleanedError{errors.New("ERROR: function total(text) does not exist (SQLSTATE 42883)")},
	} {
		assert.Contains(t, logOfVisit(fmt.Errorf("put: %w", err)), err.Error())
	}
}

// logOfVisit returns what a sweeper logs of a visit that has failed with err.
func logOfVisit(err error) string {
	sweeper := projected.NewSweeper(whole(0), newStore(), (*store).PendingKeys)
	log := logOf(sweeper, slog.LevelInfo)

	sweeper.OnVisit("k", nil, err)
	return log.String()
}

func TestTheLogOfALateProjectionQuotesNoValues(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		slow := projected.Tail("shelf", func(*shelf, context.Context, string, []backends.At[string, int]) []error {
			time.Sleep(3 * time.Second)
			return []error{errQuoting}
		})

		var log bytes.Buffer
		config := ferry.Config{StallAfter: time.Second, Observer: ferry.LogObserver(slog.New(slog.NewTextHandler(&log, nil)))}
		lanes := ferry.PerKey(lanedefaults.ForAnyStore(config), func(posting) string { return "k" }, stockOn(slow).Provide(newShelf(t)).Call)

		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		assert.ErrorIs(t, assert.Value(lanes.Submit(ctx, postings(0, 1)[0])).Err, projected.ErrStillProjecting)

		pass(time.Minute)
		assert.NoError(t, lanes.Close(t.Context()))
		wantRedacted(t, log.String())
	})
}
