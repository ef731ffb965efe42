package outboxtest

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// format2 has the bodies that [WriteFormat2] has left, by key. Never change it.
//
//go:embed testdata/format2.json
var format2 []byte

// Format2Bodies returns the records of the fixture, by key. None is pending.
func Format2Bodies() (bodies map[string]string) {
	assert.PanicOn(json.Unmarshal(format2, &bodies))
	return bodies
}

// format2Imports has the inputs of the fixture, by key. "new" has only rejections.
var format2Imports = map[string][]Payment{
	"new":    {{ID: "x", Cents: -5}, {ID: "y/é\"<", Cents: -6}},
	"opened": {{ID: "x", Cents: -5}, {ID: "a", Cents: 3}, {ID: "y/é\"<", Cents: -6}, {ID: "wrapped", Cents: -7}},
}

// format2Ledger is the program of the fixture.
func format2Ledger(t *testing.T, table outbox.Table[Receipt], key string) *outbox.Outbox[Account, Payment, Receipt] {
	step := func(a Account, p Payment) (Account, Receipt, error) {
		next, receipt, rejection := Book(a, p)
		if rejection != nil && p.ID == "wrapped" {
			rejection = fmt.Errorf("%d cents: %w", p.Cents, rejection)
		}
		return next, receipt, rejection
	}

	load := func(context.Context, string) (Account, error) { return Account{Cents: 1}, nil }
	write := outbox.StartFrom(outbox.New(Payment.Ident, step, outbox.Config{}), load)
	return Open(t, write, table, func(Payment) string { return key }, outbox.Options{})
}

// WriteFormat2 makes the records of the fixture in an empty table.
func WriteFormat2(t *testing.T, table outbox.Table[Receipt]) {
	t.Helper()

	for key, chunk := range format2Imports {
		ledger := format2Ledger(t, table, key)
		for i := range chunk {
			_, errs := ledger.SubmitInOrder(t.Context(), chunk[i:i+1])
			assert.Must(t, errors.Join(errs...))
		}
	}
}

// ResumeFormat2 checks a table that has the records of the fixture.
func ResumeFormat2(t *testing.T, table outbox.Table[Receipt]) {
	t.Helper()

	for key, cents := range map[string]int{"new": 1, "opened": 4} {
		ledger := format2Ledger(t, table, key)
		assert.Equal(t, assert.Value(ledger.State(t.Context(), key)).Cents, cents)
		assert.Value(ledger.Submit(t.Context(), Payment{ID: "top-up", Cents: 100}))

		for _, payment := range format2Imports[key] {
			if payment.Cents > 0 {
				continue
			}

			outcomes, errs := ledger.SubmitInOrder(t.Context(), []Payment{payment})
			assert.Must(t, errs[0])
			assert.MustErrorIs(t, outcomes[0].Result.Rejection, ErrOverdrawn)

			want := "overdrawn"
			if payment.ID == "wrapped" {
				want = "-7 cents: overdrawn"
			}
			assert.Equal(t, outcomes[0].Result.Rejection.Error(), want)
		}
		assert.Equal(t, assert.Value(ledger.State(t.Context(), key)).Cents, cents+100)
	}
}

// Format2 stores the records of the fixture in an empty engine, and checks them.
func Format2(t *testing.T, engine durable.Engine) {
	t.Helper()

	for key, body := range Format2Bodies() {
		assert.Value(engine.Commit(t.Context(), key, 0, durable.StoredRecord{Body: []byte(body)}))
	}
	ResumeFormat2(t, outbox.OnEngine[Receipt](engine))
}
