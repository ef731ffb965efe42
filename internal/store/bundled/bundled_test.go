package bundled_test

import (
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
)

var traits = bundled.Traits{ChecksUnread: true, MayRepeatFences: true}

type engine struct{ durable.Kind }

func (engine) Traits() bundled.Traits { return traits }

// embedding is a user's engine. It can embed a bundled one only as an interface.
type embedding struct{ durable.Kind }

type unwrapping struct{ durable.Kind }

func (w unwrapping) Unwrap() any { return w.Kind }

// namesake has a method of the same name for a purpose of its own.
type namesake struct{ unwrapping }

func (namesake) Traits() []string { return nil }

func TestTraitsPassOnlyWrappersThatUnwrap(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		engine any
		want   bundled.Traits
	}{
		"no wrapper":                 {engine{}, traits},
		"with Unwrap":                {unwrapping{unwrapping{engine{}}}, traits},
		"LogsOnly":                   {durable.LogsOnly(engine{}), traits},
		"with a method of that name": {namesake{unwrapping{engine{}}}, traits},
		"without Unwrap":             {embedding{engine{}}, bundled.Traits{}},
		"without Unwrap further in":  {unwrapping{embedding{engine{}}}, bundled.Traits{}},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) { assert.Equal(t, bundled.TraitsOf(test.engine), test.want) })
	}
}
