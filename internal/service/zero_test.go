package service_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
)

// decimal decodes its zero to a pointer, as the usual decimal types do.
type decimal struct{ cents *int }

func (d decimal) MarshalJSON() ([]byte, error) { return json.Marshal(cmp.Or(d.cents, new(int))) }

func (d *decimal) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &d.cents) }

// currency has a default, which decoding fills in.
type currency string

func (c *currency) UnmarshalText(text []byte) error {
	*c = currency(cmp.Or(string(text), "EUR"))
	return nil
}

// neverFinished is a service with retention that rejects the zero change, and whose events leave the state S alone.
func neverFinished[S any](d *service.Definition) {
	removing(d)
	d.StateType = reflect.TypeFor[S]()
	d.Finished = func(any) bool { return false }
	d.Evolve = func(state, _ any) any { return state }
	d.Decide = func(_, command any) ([]any, error) {
		if command == (change{}) {
			return nil, overdrawn
		}
		return []any{command}, nil
	}
}

// Law OnlyFinishedKeysAreRemoved.
func TestAKeyWithOnlyRejectionsIsRemovedWhateverItsStateType(t *testing.T) {
	for name, builds := range map[string][]option{
		"a decimal":      {neverFinished[struct{ Total decimal }]},
		"a raw message":  {neverFinished[struct{ Extra json.RawMessage }]},
		"a default":      {neverFinished[struct{ Currency currency }]},
		"an added field": {neverFinished[struct{ Total decimal }], neverFinished[struct{ Total, Tax decimal }]},
	} {
		runCase(t, name, func(db *database) {
			db.hurry()
			b := db.open(builds[0])
			b.apply("used", change{Add: 1})
			for i, key := range []string{"once", "thrice", "thrice", "thrice", "used"} {
				_, _ = b.submit(key, fmt.Sprint(i), change{})
				assert.Equal(db, db.lastRow(key).Entry.Rejection, string(overdrawn))
			}
			b.close()

			db.open(builds[len(builds)-1])
			sleep(expiry)
			assert.Equal(db, db.log("once").Len, 0)
			assert.Equal(db, db.log("thrice").Len, 0)
			assert.Equal(db, db.log("used").Len, 2)
		})
	}
}

// Law OnlyFinishedKeysAreRemoved.
func TestAZeroStateIsRecognizedAfterItsJSONHasShrunk(t *testing.T) {
	type omitting struct {
		Total int `json:",omitzero"`
	}

	run(t, func(db *database) {
		db.hurry()
		b := db.open(neverFinished[struct{ Total int }])
		_, _ = b.submit("a", "1", change{})
		assert.Equal(db, db.log("a").Len, 1)
		b.close()

		db.open(neverFinished[omitting])
		sleep(expiry)
		assert.Equal(db, db.log("a").Len, 0)
	})
}
