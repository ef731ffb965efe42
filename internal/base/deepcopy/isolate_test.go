package deepcopy_test

import (
	"reflect"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/goferry/goferry/internal/base/deepcopy"
)

type tree struct {
	embedded
	Text       string
	Array      [1]*string
	Any        any
	ByName     map[string]*tree
	When       time.Time
	Nil, Empty []string
}

func treeOf(text string) tree {
	return tree{
		embedded: embedded{[]byte("a")}, Text: text, Array: [1]*string{&text}, Any: []any{text, nil, map[string]any{text: 1.5}},
		ByName: map[string]*tree{text: {Text: text}, "nil": nil}, When: time.Unix(1, 0).UTC(), Empty: []string{},
	}
}

func TestIsolateSharesNothing(t *testing.T) {
	t.Parallel()

	text := strings.Repeat("x", 300)
	buffer := []byte(text)
	original := treeOf(unsafe.String(&buffer[0], len(buffer)))

	got, bytes, ok := deepcopy.Isolate(original)

	clear(buffer)
	clear(original.Bytes)
	clear(original.Any.([]any))
	clear(original.ByName)
	*original.Array[0] = ""

	if !ok || bytes < 6*len(text) || !reflect.DeepEqual(got, treeOf(text)) {
		t.Errorf("got %v of %d bytes, ok %v", got, bytes, ok)
	}
}

func TestIsolateRefusesUnexportedMemory(t *testing.T) {
	t.Parallel()

	for _, value := range []any{struct{ s string }{"a"}, struct{ m map[int]int }{map[int]int{}}, make(chan int)} {
		if _, _, ok := deepcopy.Isolate(value); ok {
			t.Errorf("%T was isolated", value)
		}
	}
}
