package relay

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
)

// rowOfSize returns one row that counts as so many bytes.
func rowOfSize(offset int64, bytes int) []envelope.Row {
	row := envelope.Row{Pos: offset}
	row.Entry = &envelope.Entry{}
	row.ID = strings.Repeat("x", bytes-row.Entry.Size())
	return []envelope.Row{row}
}

func TestATailThatExceedsTheLimitOfItsKeyIsDropped(t *testing.T) {
	t.Parallel()
	h := handover{tails: map[string]tail{}}

	h.add("k", rowOfSize(0, maxHandedBytesPerKey/2))
	h.add("k", rowOfSize(1, maxHandedBytesPerKey/2))
	assert.Equal(t, h.tails["k"].end(), 2)
	assert.Equal(t, h.bytes, maxHandedBytesPerKey)

	h.add("k", rowOfSize(2, 1000))
	assert.Equal(t, h.tails["k"].end(), 0)
	assert.Equal(t, h.bytes, 0)
}

func TestAllTailsShareOneLimit(t *testing.T) {
	t.Parallel()
	h := handover{tails: map[string]tail{}}
	const fitting = maxHandedBytes / maxHandedBytesPerKey

	rows := rowOfSize(0, maxHandedBytesPerKey)
	for key := range fitting + 1 {
		h.add(fmt.Sprint(key), rows)
	}

	assert.Equal(t, len(h.tails), fitting)
	assert.Equal(t, h.bytes, maxHandedBytes)
}

func TestPruningKeepsOnlyTheTailsThatADeliveryWillUse(t *testing.T) {
	t.Parallel()
	h := handover{tails: map[string]tail{}}
	for _, key := range []string{"owned", "failed", "foreign", "unclaimed"} {
		h.add(key, rowOfSize(0, 1000))
	}

	h.prune(map[string]*claim{
		"owned":   {owner: ownerSelf},
		"failed":  {owner: ownerSelf, failed: true},
		"foreign": {owner: ownerOther},
	})

	assert.EqualSlices(t, slices.Collect(maps.Keys(h.tails)), []string{"owned"})
	assert.Equal(t, h.bytes, 1000)
}
