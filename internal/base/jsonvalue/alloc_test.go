//go:build !race

package jsonvalue_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// Every value that is stored is checked. The test is not parallel, because it counts the allocations of the process.
func TestCheckBoundsAllocatesNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("the quick tests are compiled without inlining, so more values escape to the heap")
	}

	one := order{ID: "a", Names: map[string]Part{"a": {Note: "b"}, "c": {}}, Next: &order{}}
	state := reflect.ValueOf(&pair{slices.Repeat([]order{one}, 1000), map[string]any{"a": []any{"b", 1.5, nil}}})

	allocations := testing.AllocsPerRun(20, func() { _ = jsonvalue.CheckBounds(state, jsonvalue.MaxBytes) })

	assert.Equal(t, allocations, 0)
}
