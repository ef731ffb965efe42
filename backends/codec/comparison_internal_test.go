package codec

import (
	"reflect"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// Other goroutines may modify what is not stored, so even reading it could end the process.
func TestCountTextsLeavesAloneWhatIsNotStored(t *testing.T) {
	t.Parallel()

	type named struct {
		Name     string
		Registry map[string]bool `json:"-"`
	}
	original := named{"ann", map[string]bool{"entry": true}}

	for name, decoded := range map[string]reflect.Value{
		"the copy shares it": reflect.ValueOf(original),
		"the copy lacks it":  reflect.ValueOf(named{Name: "ann"}),
		"there is no copy":   {},
	} {
		t.Run(name, func(t *testing.T) {
			assert.DeepEqual(t, countTexts(reflect.ValueOf(original), decoded), map[string]int{"ann": 1})
		})
	}
}
