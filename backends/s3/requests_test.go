package s3_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
	"github.com/goferry/goferry/outbox"
)

type counts = fakebucket.Counts

// These are the figures of docs/s3.md.
func TestRequestsOfEachOperation(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		ctx, bucket := t.Context(), newFake()
		takes := func(what string, want counts, operation func()) {
			t.Helper()
			bucket.TakeCounts()
			operation()

			if got := bucket.TakeCounts(); got != want {
				t.Errorf("%s: got %+v, want %+v", what, got, want)
			}
		}

		open(t, fakeClient(bucket.Do), s3.Config{})
		takes("Open", counts{Get: 3, Put: 2}, func() { open(t, fakeClient(bucket.Do), s3.Config{}) })

		engine := kindOn(bucket.Do, realSize)
		c := openCounter(t, engine)
		time.Sleep(time.Second) // The sweeper's first listing.

		takes("a new key", counts{Get: 1, Put: 1}, func() { c.number(t, "a") })
		takes("a batch", counts{Get: 1, Put: 1}, func() { c.number(t, strings.Repeat("b", realSize)) })
		takes("a recent duplicate", counts{Get: 1}, func() { c.number(t, "a") })
		takes("a batch after 64 KiB", counts{Get: 1, Put: 2}, func() { c.number(t, "c") })
		takes("a batch beside a segment", counts{Get: 1, Put: 1}, func() { c.number(t, "d") })
		takes("an old duplicate", counts{Get: 2}, func() { c.number(t, "a") })
		takes("State", counts{Get: 1}, func() { assert.Value(c.State(ctx, "k")) })
		takes("a page", counts{Get: 3}, func() {
			_, _, err := outbox.OnEngine[int](engine).Page(ctx, "k", outbox.PageQuery{Size: 3})
			assert.Must(t, err)
		})
		takes("an idle Expire", counts{Get: 3, List: 1}, func() { assert.Value(expireBelow(ctx, engine, 0)) })

		takes("a batch with a view", counts{Get: 1, Put: 3, Delete: 1}, func() {
			stored := assert.Value(engine.Commit(ctx, "k", fenceOf(t, engine, "k"), durable.StoredRecord{Body: []byte("{}"), Behind: true}))
			assert.Must(t, engine.Settle(ctx, "k", stored.Fence, []byte("{}"), nil))
		})

		fence := fenceOf(t, engine, "k")
		takes("Delete", counts{Get: 1, Put: 1, List: 1, Delete: 1}, func() { assert.Must(t, engine.Delete(ctx, "k", fence)) })
	})
}

func withKeys(t *testing.T, engine outboxtest.ThroughEngine, keys int) {
	rows := []durable.StoredRow{{ID: "a", Body: []byte("0")}, {ID: "b", Body: []byte("1")}}
	for n := range keys {
		assert.Value(engine.CommitWithRows(t.Context(), fmt.Sprint(n), 0, []byte("{}"), rows))
	}
}

func TestAnIdleProcessListsOnceAMinuteWhateverTheKeys(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newInstantFake()
		engine := kindOn(bucket.Do, realSize)
		withKeys(t, engine, 1100)

		bucket.TakeCounts()
		keys, next, err := engine.List(t.Context(), durable.AllKeys, "")
		assert.Must(t, err)
		rest, _, err := engine.List(t.Context(), durable.AllKeys, next)
		assert.Must(t, err)
		assert.Equal(t, len(keys)+len(rest), 1100)
		assert.Equal(t, bucket.TakeCounts(), counts{List: 2})

		openCounter(t, engine)
		time.Sleep(10 * time.Minute)

		idle := bucket.TakeCounts()
		if idle != (counts{List: idle.List}) || idle.List == 0 || idle.List > 11 {
			t.Errorf("got %+v in ten minutes", idle)
		}
	})
}

func TestExpireVisitsKeysConcurrently(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		const keys = 128
		bucket := newInstantFake()
		withKeys(t, kindOn(bucket.Do, realSize), keys)

		// Requests that are sent at one instant make a round.
		var mu sync.Mutex
		rounds := map[time.Time]int{}
		engine := kindOn(func(r *http.Request) (*http.Response, error) {
			mu.Lock()
			rounds[time.Now()]++
			mu.Unlock()

			time.Sleep(time.Millisecond)
			return bucket.Do(r)
		}, realSize)

		for cutoff, mostRounds := range []int{10, 30} {
			clear(rounds)
			assert.Equal(t, assert.Value(expireBelow(t.Context(), engine, cutoff)), cutoff*keys)

			if len(rounds) > mostRounds {
				t.Errorf("with %d old rows per key: got %d rounds, want at most %d", cutoff, len(rounds), mostRounds)
			}
		}
	})
}

func TestASmallCacheOnlyCostsRequests(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		db := assert.Value(s3.Unchecked(fakeClient(bucket.Do), plainBucket, s3.Config{CacheBytes: 1500}))
		c := openCounter(t, db.WithSegmentsOf(everyWrite).Kind("test"))

		for range 2 {
			for n := range writesForAnIndex + 3 {
				assert.Equal(t, c.number(t, idOf("id", n)), n+1)
			}
		}

		bucket.TakeCounts()
		c.number(t, "new")
		assert.Equal(t, bucket.TakeCounts().Get > 1, true)
	})
}

func TestAPageOfDeletedKeysHidesNoKind(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()
	db := process(bucket.Do, realSize)
	engine := db.Kind("test")

	commitTimes(t, engine, 1)
	assert.Must(t, engine.Delete(t.Context(), "k", fenceOf(t, engine, "k")))
	assert.Value(engine.Commit(t.Context(), "last", 0, record("{}")))

	objects := bucket.Objects()
	for n := range 1000 {
		objects[fmt.Sprint("goferry/kinds/test/heads/", n)] = objects["goferry/kinds/test/heads/k"]
	}
	bucket.Restore(objects)

	assert.EqualSlices(t, assert.Value(db.Kinds(t.Context())), []string{"test"})
}
