package apitest_test

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

type lowercase string

func (l *lowercase) UnmarshalText(text []byte) error {
	*l = lowercase(strings.ToLower(string(text)))
	return nil
}

type positive int

func (p positive) IsZero() bool { return p <= 0 }

type optional[T any] struct {
	Value T `json:"value,omitempty,omitzero"`
}

// Law BatchingIsInvisible: decoding is skipped where possible, which must never be observable.
func TestCallbacksSeeWhatIsStored(t *testing.T) {
	t.Parallel()
	type unstored struct {
		Cents int `json:"-"`
	}
	seesStored(t, Transfer{"<é>", math.MinInt})
	seesStored(t, optional[unstored]{unstored{1}})
	seesStored(t, optional[lowercase]{"A"})
	seesStored(t, optional[positive]{-1})
	seesStored(t, optional[float64]{math.Copysign(0, -1)})
	seesStored(t, json.Number(""))
	seesStored(t, time.Now())
}

func seesStored[T any](t *testing.T, value T) {
	t.Helper()
	var want T
	data, err := json.Marshal(value)
	assert.NoError(t, err)
	assert.NoError(t, json.Unmarshal(data, &want))
	synctest.Test(t, func(t *testing.T) {
		s := open(t, goferry.Memory(), goferry.Define("last", func(_ string, command T) ([]T, error) {
			assert.DeepEqual(t, command, want)
			return []T{value}, nil
		}, func(_ string, event T) string { return fmt.Sprint(event) }))
		assert.DeepEqual(t, submit(t, s, "k", 1, value, nil).Events, []T{want})
		wantState(t, s, "k", fmt.Sprint(want))
	})
}

func TestEventsHaveTheReadersTypes(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		type renamed Posted
		d := bank()
		d.Events["posted"] = renamed{}
		submit(t, open(t, db, bank()), "k", 1, Deposit{1}, nil)
		assert.DeepEqual(t, submit(t, open(t, db, d), "k", 1, Deposit{1}, nil).Events, []Event{renamed{1}})
	})
}
