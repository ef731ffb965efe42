package recipes

import (
	"errors"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
)

// An old build reads an event with a new, unset field only if that has the tag omitzero.
func TestAddingAFieldToAnEvent(t *testing.T) {
	type original struct{ Cents int64 }
	type naive struct{ Cents, Fee int64 }
	type tagged struct {
		Cents int64
		Fee   int64 `json:",omitzero"`
	}

	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx := t.Context()
		old := open(t, db, counter[original]("pay"))

		assert.Must(t, assert.Err(open(t, db, counter[tagged]("pay")).Submit(ctx, "k", "1", tagged{Cents: 1})))
		assert.NoError(t, assert.Err(old.History(ctx, "k", 0, 9)))
		assert.NoError(t, assert.Err(old.Submit(ctx, "k", "1", original{1})))

		assert.Must(t, assert.Err(open(t, db, counter[naive]("pay")).Submit(ctx, "k", "2", naive{Cents: 1})))
		assert.ErrorIs(t, assert.Err(old.History(ctx, "k", 0, 9)), backends.ErrUndecodable)
		assert.ErrorIs(t, assert.Err(old.Submit(ctx, "k", "2", original{1})), backends.ErrUndecodable)
	})
}

// A build without Migrate opens and is ready. Health reveals it at once only if it has Retention.
func TestFindingAMissingMigrate(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx := t.Context()
		payments := counter[Paid]("payments")

		old := open(t, db, payments)
		pay(t, old, "alice", 1)
		pay(t, old, "alice", 2)
		assert.Must(t, errors.Join(assert.Err(old.Trim(ctx, "alice", goferry.End)), old.Close(ctx)))

		withoutRetention := open(t, db, rebuilt(payments))
		assert.NoError(t, withoutRetention.Health(ctx, time.Minute))
		_, _, err := withoutRetention.State(ctx, "alice")
		assert.ErrorIs(t, err, goferry.ErrVersion)

		payments.Retention = goferry.Retention{Entries: time.Hour}
		withRetention := open(t, db, rebuilt(payments))
		assert.Equal(t, stateOf(t, withRetention, "readiness"), 0)
		assert.ErrorIs(t, withRetention.Health(ctx, time.Minute), goferry.ErrVersion)
	})
}
