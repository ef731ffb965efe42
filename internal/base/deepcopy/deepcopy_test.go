package deepcopy_test

import (
	"io"
	"math/big"
	"reflect"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/base/deepcopy"
)

type embedded struct{ Bytes []byte }

type node struct {
	embedded
	Next       *node
	Array      [1]*int
	Any        any
	When       *time.Time
	Nil, Empty []int
	private    int
}

func sample() *node {
	tree := map[string]any{"list": []any{1, nil}}
	tree["self"] = tree
	n := &node{embedded: embedded{[]byte("a")}, Array: [1]*int{new(1)}, Any: tree, When: new(time.Unix(1, 0)), Empty: []int{}, private: 1}
	n.Next = n
	return n
}

func TestCopySharesNothing(t *testing.T) {
	t.Parallel()
	original := sample()
	got, complete := deepcopy.Copy(original)
	if !complete || !reflect.DeepEqual(got, original) || got.Next != got {
		t.Fatalf("complete is %v, want an equal copy with its own cycle", complete)
	}
	got.Bytes[0], *got.Array[0], *got.When, got.private = 'b', 2, time.Time{}, 2
	clear(got.Any.(map[string]any)["list"].([]any))
	clear(got.Any.(map[string]any))
	if !reflect.DeepEqual(original, sample()) {
		t.Error("changing the copy has changed the original")
	}
}

func TestCopyReportsWhatStaysShared(t *testing.T) {
	t.Parallel()
	for _, value := range []any{big.NewInt(7), *big.NewInt(7), io.EOF, make(chan int), map[*int]int{new(1): 1}, struct{ m map[int]int }{map[int]int{}}} {
		if got, complete := deepcopy.Copy(value); complete || !reflect.DeepEqual(got, value) {
			t.Errorf("%T: got %v, complete %v, want an equal and incomplete copy", value, got, complete)
		}
	}
}

func TestCopySharesImmutableValues(t *testing.T) {
	t.Parallel()
	type frozen struct {
		_     deepcopy.Immutable
		Bytes []byte
	}
	original := []*frozen{{Bytes: []byte("a")}}
	if got, complete := deepcopy.Copy(original); !complete || got[0] != original[0] || &got[0] == &original[0] {
		t.Errorf("complete is %v, want a new slice of the same pointers", complete)
	}
}
