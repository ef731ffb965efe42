package recipes

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim/servicesim"
)

func TestARejectionCreatesItsKey(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		ledger := open(t, db, defineLedger("ledger"))
		assert.ErrorIs(t, assert.Err(ledger.Submit(t.Context(), "typo", "1", posting{Cents: -1})), errFunds)

		keys, err := ledger.ListKeys(t.Context(), "", "", 9)
		assert.Must(t, err)
		assert.EqualSlices(t, keys, []string{"typo"})

		assert.Must(t, ledger.Delete(t.Context(), "typo"))
		keys, err = ledger.ListKeys(t.Context(), "", "", 9)
		assert.Must(t, err)
		assert.Equal(t, len(keys), 0)
	})
}

func TestRetentionRemovesAKeyWithOnlyRejections(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		definition := defineLedger("ledger")
		definition.Retention = goferry.Retention{Entries: 10 * time.Minute, IDs: 20 * time.Minute}
		definition.Finished = func(int64) bool { return false }

		ledger := open(t, db, definition)
		assert.ErrorIs(t, assert.Err(ledger.Submit(t.Context(), "typo", "1", posting{Cents: -1})), errFunds)
		assert.Must(t, assert.Err(ledger.Submit(t.Context(), "ann", "1", posting{Cents: 1})))
		time.Sleep(time.Hour)

		keys, err := ledger.ListKeys(t.Context(), "", "", 9)
		assert.Must(t, err)
		assert.EqualSlices(t, keys, []string{"ann"})
	})
}

func TestAPlainErrorCreatesNoKey(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx := t.Context()

		for _, name := range []string{"hotel", "hostel"} {
			definition := goferry.Define(name, decideRoom, evolveRoom)
			rooms := open(t, db, definition)

			for _, key := range []string{"typo", "typo", "101"} {
				assert.ErrorIs(t, assert.Err(rooms.Submit(ctx, key, "check-in", roomCommand{Guests: 2})), errNoRoom)
			}

			// The error was not stored, so the same request can succeed later.
			assert.Must(t, assert.Err(rooms.Submit(ctx, "101", "create", roomCommand{Create: true})))
			assert.Must(t, assert.Err(rooms.Submit(ctx, "101", "check-in", roomCommand{Guests: 2})))

			rooms = open(t, db, rebuilt(definition))
			keys, err := rooms.ListKeys(ctx, "", "", 9)
			assert.Must(t, err)
			assert.EqualSlices(t, keys, []string{"101"})
			assert.Equal(t, stateOf(t, rooms, "101"), room{Exists: true, Guests: 2})
		}
	})
}

func TestAPlainErrorCreatesNoKeyUnderFaults(t *testing.T) {
	t.Parallel()
	commands := rapid.SampledFrom([]roomCommand{{Create: true}, {Guests: 1}})
	rooms := servicesim.For(goferry.Define("rooms", decideRoom, evolveRoom), commands)

	rooms.Invariant = func(o servicesim.Outcome) error {
		for key, state := range rooms.States(o) {
			if !state.Exists {
				return fmt.Errorf("%s has entries, but was never created", key)
			}
		}

		return nil
	}

	servicesim.Check(t, rooms)
}
