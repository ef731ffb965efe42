package projected_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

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
		{"ERROR: a@example.com (SQLSTATE P0001)\nERROR: aborted (SQLSTATE 25P02)", withheld + " (SQLSTATE 25P02)"},
		{`args[0]: unable to encode "a@example.com" into binary format`, "args[0]: unable to encode a value"},
		{`put: write exception: write errors: [E11000 dup key: { _id: "a@example.com" }]`, "put: MongoDB rejected the write"},
		{"ERROR: a@example.com is locked (SQLSTATE 55000)", withheld + " (SQLSTATE 55000)"},
		{"ERROR: a@example.com violates our credit constraint (SQLSTATE 23514)", withheld + " (SQLSTATE 23514)"},
		{`ERROR: duplicate key value violates unique constraint "u" (SQLSTATE 23505): Key (a@example.com)`, withheld + " (SQLSTATE 23505)"},
		{"错误: a@example.com (SQLSTATE 22P02)", withheld + " (SQLSTATE 22P02)"},
		{"Error 1062 (23000): Duplicate entry 'a@example.com' for key 'u'", "database error 1062"},
		{`sql: Scan error on column index 0, name "n": converting driver.Value type string ("a@example.com")`, "unable to scan a value"},
		{"too\tlong\n\x1b[2J", "too long [2J"},
	}
	for _, kept := range []string{
		`ERROR: relation "lines" does not exist (SQLSTATE 42P01)`,
		`ERROR: duplicate key value violates unique constraint "lines_pkey" (SQLSTATE 23505)`,
		"ERROR: value too long; the message is in the server's log (SQLSTATE 22001)",
		`FATAL: password authentication failed for user "app" (SQLSTATE 28P01)`,
		"ERROR: canceling statement due to lock timeout (SQLSTATE 55P03)",
		"unable to encode a value as int4",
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
