package codec_test

import (
	"runtime/debug"
	"testing"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
)

// chained counts in visits how often its Probe is looked at.
type chained struct {
	Probe probe `json:",omitzero"`
	Next  *chained
}

// probe is left out of the JSON, so it may refer to its owner.
type probe struct {
	Owner  *chained
	Visits *int
}

func (p probe) IsZero() bool {
	if p.Visits != nil {
		*p.Visits++
	}
	return true
}

func TestJSONRefusesACycleWithinAFewRounds(t *testing.T) {
	t.Parallel()
	visits := 0
	cycle := &chained{Probe: probe{Visits: &visits}}
	cycle.Next = &chained{Next: cycle}

	_, err := codec.JSON[*chained]().Encode(&chained{Next: cycle})

	assert.ErrorContains(t, err, "refers to itself")
	assert.Equal(t, visits <= 4, true)
}

func TestJSONAcceptsSharedPartsAndCyclesThatAreLeftOut(t *testing.T) {
	t.Parallel()
	shared := &chained{}
	shared.Probe.Owner = shared

	stored, err := codec.JSON[[2]*chained]().Encode([2]*chained{shared, shared})

	assert.NoError(t, err)
	assert.Equal(t, string(stored), `[{"Next":null},{"Next":null}]`)
}

// It is not parallel, because it lowers the limit of all stacks, to overflow them with a smaller value.
func TestJSONRefusesADeepValueBeforeTheStackOverflows(t *testing.T) {
	defer debug.SetMaxStack(debug.SetMaxStack(32 << 20))
	var deep *chained
	for range 200_000 {
		deep = &chained{Next: deep}
	}
	recent := fold.Recent[string, *chained]{}.Add("id", deep, 1)

	assert.ErrorContains(t, assert.Err(codec.JSON[*chained]().Encode(deep)), "nested too deeply")
	assert.ErrorContains(t, assert.Err(codec.JSON[fold.Recent[string, *chained]]().Encode(recent)), "nested too deeply")
}
