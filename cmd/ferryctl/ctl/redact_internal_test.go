package ctl

import "testing"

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
		{"too\tlong\n\x1b[2J", "too long [2J"},
	}
	for _, kept := range []string{
		`ERROR: relation "lines" does not exist (SQLSTATE 42P01)`,
		`ERROR: duplicate key value violates unique constraint "lines_pkey" (SQLSTATE 23505)`,
		"ERROR: value too long; the message is in the server's log (SQLSTATE 22001)",
		"unable to encode a value as int4",
	} {
		tests = append(tests, struct{ cause, want string }{kept, kept})
	}
	for _, tt := range tests {
		if got := redact(tt.cause); got != tt.want {
			t.Errorf("%q: got %q, want %q", tt.cause, got, tt.want)
		}
	}
}
