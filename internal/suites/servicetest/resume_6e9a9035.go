package servicetest

import (
	"context"
	_ "embed"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
)

//go:embed testdata/6e9a9035/finished.txt
var finished6e9a9035 string

// Resume6e9a9035 finishes the work that release 0.7 left in db. Its definitions have another rule and
// later starts than those that wrote db, so only what is stored leads to the result in
// testdata/6e9a9035/finished.txt.
func Resume6e9a9035(t *testing.T, db goferry.DB) {
	s := scene{T: t, db: db}
	var mailed sync.Map
	stock, sender, visits := open(s, sums("stock")), open(s, changedOrders()), open(s, restartedVisits(&mailed))

	s.settle(visits)
	s.settle(sender)
	s.settle(sender) // A timer that moves to a finer slot may escape one listing.
	s.wantFinished(finished6e9a9035, map[string]*goferry.Service[int, int, int]{"stock": stock, "orders": sender, "visits": visits})

	_, before := mailed.Load("before")
	_, after := mailed.Load("after")
	assert.DeepEqual(s, []bool{before, after}, []bool{false, true})

	s.wantHorizon()
}

// changedOrders has the route of orders with another rule.
func changedOrders() goferry.Definition[int, int, int] {
	d := sums("orders")
	d.Views = append(d.Views, goferry.Route("reserve", "stock", func(e goferry.Entry[int]) []goferry.Send[int, int] {
		if e.Command == nil {
			return nil
		}
		return []goferry.Send[int, int]{{To: e.Key, Command: 1000}}
	}))
	return d
}

// restartedVisits has two views that would start after every stored entry. It adds the IDs that its
// subscription gets to mailed.
func restartedVisits(mailed *sync.Map) goferry.Definition[int, int, int] {
	mail := goferry.Subscription("mail", func(_ context.Context, e goferry.Entry[int]) error {
		mailed.Store(e.ID, true)
		return nil
	})
	count := goferry.Route("count", "stock", func(e goferry.Entry[int]) []goferry.Send[int, int] {
		return []goferry.Send[int, int]{{To: e.Key, Command: e.Command.(int)}}
	})

	d := sums("visits")
	d.Views = append(d.Views, mail.Since(time.Now()), count.Since(time.Now()))
	return d
}

// wantHorizon checks that retention forgets the ID of a command that was applied before the stored horizon,
// and keeps a later one. Measuring a new horizon would take twenty minutes.
func (s scene) wantHorizon() {
	d := sums("stock")

	// Without a clock in the database, a measurement counts from the previous pass, which is years old.
	d.Retention = goferry.Retention{Entries: time.Second}
	trimming := open(s, d)
	s.await("a pass", func() bool { return trimming.Health(s.Context(), time.Hour) == nil })
	assert.Must(s, trimming.Close(s.Context()))

	d.Retention.IDs = time.Second
	stock := open(s, d)

	keys := []string{"old", "unanswered"}
	for _, key := range keys {
		for _, id := range []string{"expiring", "newest"} {
			_, err := stock.Submit(s.Context(), key, id, 1)
			assert.Must(s, err)
		}
	}
	for _, key := range keys {
		s.await("the expiry of an ID", func() bool { return !slices.Contains(s.storedIDs("stock", key), "expiring") })
	}

	got := fmt.Sprint(s.storedIDs("stock", "old"), s.storedIDs("stock", "unanswered"))
	assert.DeepEqual(s, got, "[newest] [goferry:route:orders:* newest]")
}

// storedIDs returns the IDs of key that are not forgotten.
func (s scene) storedIDs(service, key string) (ids []string) {
	engine, _ := durable.As[durable.Expirer](s.db.Kind(service))
	entries, err := engine.Identities(s.Context(), key, 0, 10)
	assert.Must(s, err)

	for _, e := range entries {
		ids = append(ids, hash.ReplaceAllString(e.ID, "*"))
	}
	return ids
}
