package deepcopy_test

import (
	"reflect"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/deepcopy"
)

type (
	link  struct{ Next *link }
	boxed struct{ Inner any }
)

func chain(length int) (first *link) {
	for range length {
		first = &link{first}
	}
	return first
}

func lastOf(l *link) *link {
	for l.Next != nil {
		l = l.Next
	}
	return l
}

func TestCopiesStopAtADepthThatTheStackHolds(t *testing.T) {
	t.Parallel()
	const storable, tooDeep = 10_000, 40_000
	memory := deepcopy.MemoryOf(reflect.TypeFor[*link]())

	for _, length := range []int{storable, tooDeep} {
		original := chain(length)

		copied, complete := deepcopy.Copy(original)
		assert.Equal(t, complete, length == storable)
		assert.Equal(t, lastOf(copied) != lastOf(original), complete)

		_, _, ok := deepcopy.State(memory, original)
		assert.Equal(t, ok, complete)
		assert.Equal(t, lastOf(deepcopy.Row(memory, original)) != lastOf(original), complete)
	}

	var boxes any
	for range tooDeep {
		boxes = boxed{boxes}
	}
	_, complete := deepcopy.Copy(boxes)
	assert.Equal(t, complete, false)
}
