package jsonvalue_test

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/base/jsonvalue"
)

func TestNests(t *testing.T) {
	t.Parallel()
	type (
		line   struct{ At *time.Time }
		tree   map[string][]tree
		hidden struct {
			Parent *hidden `json:"-"`
		}
	)

	tests := map[reflect.Type]bool{
		reflect.TypeFor[map[string][]line]():                   false,
		reflect.TypeFor[struct{ First, Second *line }]():       false,
		reflect.TypeFor[hidden]():                              false,
		reflect.TypeFor[json.RawMessage]():                     false,
		reflect.TypeFor[fold.Recent[string, line]]():           false,
		reflect.TypeFor[struct{ *fold.Recent[string, int] }](): false,
		reflect.TypeFor[[]any]():                               true,
		reflect.TypeFor[struct{ Root *tree }]():                true,
		reflect.TypeFor[*fold.Recent[string, tree]]():          true,
	}
	for typ, want := range tests {
		if got := jsonvalue.Nests(typ); got != want {
			t.Errorf("%v: got %v, want %v", typ, got, want)
		}
	}
}
