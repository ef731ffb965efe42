package ledger_test

import (
	"fmt"
	"testing"

	"github.com/goferry/goferry/examples/internal/ledger"
)

// told is an entry and its receipt.
type told struct {
	id string
	ledger.Receipt
}

func TestAudit(t *testing.T) {
	t.Parallel()
	a, b, c := told{"a", ledger.Receipt{Number: 7, Cents: 1}}, told{"b", ledger.Receipt{Number: 8, Cents: 2}}, told{"c", ledger.Receipt{Number: 9, Cents: 4}}
	tests := []struct {
		told []told
		now  ledger.Statement
		want string
	}{
		{[]told{a, b, c}, ledger.Statement{Entries: 10, Cents: 17}, ""},
		{[]told{c, a, b, a}, ledger.Statement{Entries: 10, Cents: 17}, ""},
		{[]told{{"from before", ledger.Receipt{Number: 6, Cents: 5}}, a}, ledger.Statement{Entries: 8, Cents: 11}, ""},
		{[]told{a, b, c}, ledger.Statement{Entries: 9, Cents: 13}, "entry c was booked as number 9 of an account with 9 entries: it is lost"},
		{[]told{a, b, {"c", b.Receipt}}, ledger.Statement{Entries: 9, Cents: 13}, "entries b and c were both booked as number 8: one is lost"},
		{[]told{a, b}, ledger.Statement{Entries: 10, Cents: 15}, "the account has 10 entries, and 9 were submitted: some are booked twice"},
		{[]told{a, b, {"a", c.Receipt}}, ledger.Statement{Entries: 10, Cents: 14}, "entry a was booked twice, as numbers 7 and 9"},
		{[]told{a, b}, ledger.Statement{Entries: 9, Cents: 14}, "the account has 14 cents, want 13"},
	}
	for _, tt := range tests {
		audit := ledger.Audit{Before: ledger.Statement{Entries: 7, Cents: 10}}
		for _, told := range tt.told {
			audit.Note(told.id, told.Receipt)
		}
		wantError(t, audit.Check(tt.now), tt.want)
	}
}

func TestCheckRows(t *testing.T) {
	t.Parallel()
	one, two, other := ledger.Entry{ID: "1", Cents: 1}, ledger.Entry{ID: "2", Cents: 2}, ledger.Entry{ID: "3", Cents: 2}
	tests := []struct {
		rows []ledger.Entry
		want string
	}{
		{[]ledger.Entry{two, one}, ""},
		{[]ledger.Entry{one}, "entry 2 is in the view 0 times"},
		{[]ledger.Entry{one, other}, "entry 2 is in the view 0 times"},
		{[]ledger.Entry{one, two, two}, "entry 2 is in the view 2 times"},
		{[]ledger.Entry{one, two, other}, "the view shows {Entries:3 Cents:5}, want {Entries:2 Cents:3}"},
	}
	for _, tt := range tests {
		var audit ledger.Audit
		audit.Note("1", ledger.Receipt{Number: 0, Cents: 1})
		audit.Note("2", ledger.Receipt{Number: 1, Cents: 2})
		wantError(t, audit.CheckRows(ledger.Statement{Entries: 2, Cents: 3}, tt.rows), tt.want)
	}
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if got := fmt.Sprint(err); got != want && (err != nil || want != "") {
		t.Errorf("got %q, want %q", got, want)
	}
}
