package projected

import (
	"math"
	"reflect"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

func TestACopyIsRecognizedWithoutFollowingPointers(t *testing.T) {
	t.Parallel()
	type record struct {
		fence  [2]int
		ratio  float64
		owner  *int
		log    []int
		totals map[string]int
		extra  any
		absent any
	}
	original := record{ratio: math.NaN(), owner: new(1), log: []int{1, 2}, totals: map[string]int{}, extra: []int{1}}
	assert.Equal(t, isCopy(reflect.ValueOf(original), reflect.ValueOf(original)), true)

	for name, change := range map[string]func(*record){
		"an element":      func(r *record) { r.fence[1]++ },
		"a number":        func(r *record) { r.ratio = 1 },
		"a pointer":       func(r *record) { r.owner = new(1) },
		"a shorter slice": func(r *record) { r.log = r.log[:1] },
		"another slice":   func(r *record) { r.log = []int{1, 2} },
		"another map":     func(r *record) { r.totals = map[string]int{} },
		"another value":   func(r *record) { r.extra = []int{1} },
		"another type":    func(r *record) { r.extra = 1 },
		"nil":             func(r *record) { r.extra = nil },
		"no longer nil":   func(r *record) { r.absent = 1 },
	} {
		changed := original
		change(&changed)
		if isCopy(reflect.ValueOf(changed), reflect.ValueOf(original)) {
			t.Errorf("%s: got a copy, want none", name)
		}
	}
}
