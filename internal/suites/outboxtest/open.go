package outboxtest

import (
	"cmp"
	"context"
	"log/slog"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

// Open returns an outbox that is closed with the test, and by default logs nothing.
func Open[S, I, Row any](
	t *testing.T, write outbox.Pipeline[S, I, Row], table outbox.Table[Row], key func(I) string, options outbox.Options,
) *outbox.Outbox[S, I, Row] {
	t.Helper()
	options.Logger = cmp.Or(options.Logger, slog.New(slog.DiscardHandler))

	opened, err := outbox.Open(write, table, key, options)
	assert.Must(t, err)

	t.Cleanup(func() { assert.NoError(t, opened.Close(context.Background())) })
	return opened
}

// Opened checks two open outboxes that share a key of the empty table. They have StartFrom, with and without a Window.
func Opened(t *testing.T, table outbox.Table[Receipt]) {
	t.Helper()
	ctx := t.Context()
	load := func(context.Context, string) (Account, error) { return Account{Cents: 100}, nil }

	for key, config := range map[string]outbox.Config{"default": {}, "window": {Window: 5}} {
		write := outbox.StartFrom(outbox.New(Payment.Ident, Book, config), load)
		keyOf := func(Payment) string { return key }
		one := Open(t, write, table, keyOf, outbox.Options{})
		other := Open(t, write, table, keyOf, outbox.Options{})

		// A rejection stores no state, so none may be taken from a cache either.
		overdrafts, errs := one.SubmitInOrder(ctx, []Payment{{ID: "x", Cents: -101}})
		assert.Must(t, errs[0])
		assert.ErrorIs(t, overdrafts[0].Result.Rejection, ErrOverdrawn)
		assert.Equal(t, assert.Value(one.State(ctx, key)).Cents, 100)

		assert.Value(one.Submit(ctx, Payment{ID: "b", Cents: 1}))
		first := assert.Value(one.Submit(ctx, Payment{ID: "a", Cents: -60})).Result
		assert.Value(other.Submit(ctx, Payment{ID: "c", Cents: -40}))
		assert.ErrorIs(t, assert.Value(one.Submit(ctx, Payment{ID: "d", Cents: -40})).Result.Rejection, ErrOverdrawn)

		again := assert.Value(other.Submit(ctx, Payment{ID: "a"})).Result
		assert.Equal(t, again, outbox.Result[Receipt]{Row: first.Row, Duplicate: true})

		assert.Equal(t, assert.Value(one.State(ctx, key)), Account{Entries: 3, Cents: 1})
		assert.Equal(t, assert.Value(one.Await(ctx, key, "c")), projected.Projected)
		assert.Equal(t, assert.Value(one.Await(ctx, key, "d")), projected.Unknown)
	}
}
