package codec

import (
	"reflect"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// It is not parallel, because it counts allocations.
func TestCheckingAnAnyAllocatesNothingForTheScalarsBesideIt(t *testing.T) {
	v := reflect.ValueOf(struct {
		Name  string  `json:",omitempty"`
		Cents int64   `json:",omitzero"`
		Share float64 `json:",omitempty"`
		Paid  bool
	}{"ann", 1, 0.5, true})

	listing := testing.AllocsPerRun(10, func() { kept(v.Type()) })
	checking := testing.AllocsPerRun(10, func() { _ = checkHeld(v, "order") })
	if extra := int(checking - listing); extra >= v.NumField() {
		t.Errorf("got %d allocations besides the list of fields, want fewer than one for each field", extra)
	}
}

// boxed is a number that hands encoding/json an any.
type boxed int64

func (b boxed) MarshalJSON() ([]byte, error) { return []byte("null"), nil }
func (b boxed) ForJSON() any                 { return []any{int64(b)} }

func TestAnAnyBehindAScalarIsChecked(t *testing.T) {
	t.Parallel()

	v := reflect.ValueOf(struct{ Count boxed }{1<<53 + 1})
	assert.ErrorContains(t, checkHeld(v, "order"), "order.Count")
}
