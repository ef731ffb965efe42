package servicetest

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
	horizon "github.com/goferry/goferry/internal/service/retention"
)

// removal is a backlog of finished keys, and the rate at which retention removes them.
type removal struct {
	keys, entries, rate int
	// trimmed means that an earlier pass has left only the last entry of each key, and the IDs of the others.
	trimmed bool
}

// RemovalCost checks that retention removes a finished key for at most limit requests, whatever the rate and the number
// of keys. newDB returns an empty database, and a function that counts the requests to it.
//
// A starved server makes shared calls time out, so call it from a test that is not parallel.
func RemovalCost(t *testing.T, limit float64, newDB func(t *testing.T) (db goferry.DB, requests func() int)) {
	const highRate = 1_000_000
	for name, r := range map[string]removal{
		"the default rate": {keys: 300, entries: 2},
		"a high rate":      {keys: 300, entries: 2, rate: highRate},
		"many keys":        {keys: 900, entries: 2, rate: highRate},
		"trimmed keys":     {keys: 300, entries: 3, rate: highRate, trimmed: true},
	} {
		t.Run(name, func(t *testing.T) {
			db, requests := newDB(t)
			s := scene{T: t, db: db}
			r.write(s)

			before := requests()
			removeKeys(s, counter(), r.keys, r.rate)
			perKey := float64(requests()-before) / float64(r.keys)

			t.Logf("%.2f requests per key", perKey)
			if perKey > limit {
				t.Errorf("got %.2f requests per removed key, want at most %v", perKey, limit)
			}
		})
	}
}

// removalAge is the shortest age that a policy allows.
const removalAge = time.Second

// write stores the keys, and waits until they have expired.
func (r removal) write(s scene) {
	service := open(s, counter())

	var callers sync.WaitGroup
	for key := range r.keys {
		callers.Go(func() {
			for id := range r.entries {
				if _, err := service.Submit(s.Context(), fmt.Sprint(key), fmt.Sprint(id), add{N: 1}); err != nil {
					s.Error(err)
				}
			}
		})
	}
	callers.Wait()
	assert.Must(s, service.Close(s.Context()))
	time.Sleep(removalAge)

	if r.trimmed {
		d := counter()
		d.Retention = goferry.Retention{Entries: removalAge, IDs: time.Hour, Rate: r.rate}
		assert.Must(s, open(s, d).Close(s.Context())) // Close waits for the pass.
	}
}

// removeKeys runs retention for d at this rate until none of so many keys is left.
func removeKeys[S, C, E any](s scene, d goferry.Definition[S, C, E], keys, rate int) {
	var examined atomic.Int64
	d.Retention = goferry.Retention{Entries: removalAge, IDs: removalAge, Rate: rate}
	d.Finished = func(S) bool {
		examined.Add(1)
		return true
	}

	service := openHurried(s, d)
	s.await("the keys to be removed", func() bool {
		if examined.Load() < int64(keys) {
			return false // Listing the keys would add to the requests.
		}
		remaining, err := service.ListKeys(s.Context(), "", "", 1)
		return err == nil && len(remaining) == 0
	})
	assert.Must(s, service.Close(s.Context()))
}

// openHurried opens a service whose retention hardly waits for the horizon of its messages before it removes a key.
func openHurried[S, C, E any](s scene, d goferry.Definition[S, C, E]) *goferry.Service[S, C, E] {
	return openIn(context.WithValue(s.Context(), horizon.HurryKey{}, 100_000), s, d)
}
