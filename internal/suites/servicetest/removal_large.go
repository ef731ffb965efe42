package servicetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

// LargeKeys is a backlog of finished keys, whose entries have about Size bytes each.
type LargeKeys struct {
	Keys, Entries, Size int
}

// Remove stores the keys in db, which must be empty, and lets retention remove them. It returns how many bytes that has
// read for each stored byte. received counts the bytes from the database.
func (l LargeKeys) Remove(t *testing.T, db goferry.DB, received func() int64) float64 {
	s := scene{T: t, db: db}
	decide := func(int, string) ([]int, error) { return []int{1}, nil }
	d := goferry.Define("uploads", decide, func(count, added int) int { return count + added })

	service := open(s, d)
	for key := range l.Keys {
		for id := range l.Entries {
			_, err := service.Submit(s.Context(), fmt.Sprint(key), fmt.Sprint(id), strings.Repeat("é", l.Size/len("é")))
			assert.Must(s, err)
		}
	}
	assert.Must(s, service.Close(s.Context()))
	time.Sleep(removalAge)

	before := received()
	removeKeys(s, d, l.Keys, 0)

	ratio := float64(received()-before) / float64(l.Keys*l.Entries*l.Size)
	t.Logf("read %.4f of the stored bytes", ratio)
	return ratio
}
