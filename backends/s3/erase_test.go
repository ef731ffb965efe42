package s3_test

import (
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
	"github.com/goferry/goferry/outbox"
)

func clean(t *testing.T, bucket *fakebucket.Bucket) (removed int) {
	t.Helper()
	removed, err := process(bucket.Do, realSize).Clean(t.Context())
	assert.Must(t, err)
	return removed
}

// crashingAt fails the request with this number, from 1, and all later ones.
func crashingAt(bucket *fakebucket.Bucket, n int) fakebucket.Func {
	var requests atomic.Int64
	return func(r *http.Request) (*http.Response, error) {
		if requests.Add(1) >= int64(n) {
			return denied()
		}
		return bucket.Do(r)
	}
}

func TestErasureInABucket_AfterACrashAtAnyRequest(t *testing.T) {
	t.Parallel()

	removals := map[string]func(*testing.T, durable.Engine, backends.Fence) error{
		"Delete": func(t *testing.T, e durable.Engine, fence backends.Fence) error {
			return e.Delete(t.Context(), "k", fence)
		},
		"Expire": func(t *testing.T, e durable.Engine, _ backends.Fence) error {
			return assert.Err(expireBelow(t.Context(), e, 3))
		},
	}
	for name, remove := range removals {
		for crashAt, finished := 1, false; !finished; crashAt++ {
			synctest.Test(t, func(t *testing.T) {
				bucket := newFake()
				engine := kindOn(bucket.Do, everyWrite)
				ids := fill(t, engine, "secret", 3, 2)

				finished = remove(t, kindOn(crashingAt(bucket, crashAt), everyWrite), fenceOf(t, engine, "k")) == nil
				if !finished {
					fill(t, engine, "new", 2, 1)
					clean(t, bucket)
				}

				present := assert.Value(engine.Present(t.Context(), "k", ids))
				for _, id := range ids {
					isPresent := strings.Contains(strings.Join(present, ""), id)
					if isStored := len(holding(bucket, id)) > 0; isStored != isPresent {
						t.Errorf("%s, crash at %d: %s is stored: %t, and present: %t", name, crashAt, id, isStored, isPresent)
					}
				}
			})
		}
	}
}

func TestASlowWriterErasesWhatADeletionHasMissed(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		other := kindOn(bucket.Do, everyWrite)
		fill(t, other, "secret", 2, 1)
		fence := fenceOf(t, other, "k")

		writesPart := func(r *http.Request) bool { return isPutIn(r, "parts") }
		slow := kindOn(before(bucket, writesPart, func() { assert.Must(t, other.Delete(t.Context(), "k", fence)) }), everyWrite)

		assert.ErrorIs(t, assert.Err(slow.Commit(t.Context(), "k", fence, record("late"))), backends.ErrConflict)
		assert.EqualSlices(t, holding(bucket, "secret"), nil)
	})
}

func TestAnExpiryErasesRowsThatWereSealedMeanwhile(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		writer := kindOn(bucket.Do, everyWrite)
		fill(t, writer, "secret", 1, 2)

		expiring := kindOn(before(bucket, writesHead, func() { fill(t, writer, "new", 1, 1) }), everyWrite)
		assert.Equal(t, assert.Value(expireBelow(t.Context(), expiring, 1)), 1)
		assert.EqualSlices(t, holding(bucket, idOf("secret", 0)), nil)
	})
}

func TestAnEarlierRemovalDoesNotUndoALaterErasure(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		ctx, engine := t.Context(), kindOn(bucket.Do, everyWrite)
		ids := fill(t, engine, "secret", 2, 3)
		fence := fenceOf(t, engine, "k")
		writesPart := func(r *http.Request) bool { return isPutIn(r, "parts") }

		// Both read the whole segment, and the earlier one writes it first.
		laterHasRead, earlierIsDone, laterIsDone := make(chan bool), make(chan bool), make(chan error)
		later := kindOn(before(bucket, writesPart, func() {
			close(laterHasRead)
			<-earlierIsDone
		}), everyWrite)
		earlier := kindOn(before(bucket, writesPart, func() {
			go func() { laterIsDone <- later.RemoveRows(ctx, "k", fence, ids[1:2]) }()
			<-laterHasRead
		}), everyWrite)

		assert.NoError(t, earlier.RemoveRows(ctx, "k", fence, ids[:1]))
		close(earlierIsDone)
		assert.NoError(t, <-laterIsDone)

		assert.EqualSlices(t, holding(bucket, ids[1]), nil)
		assert.EqualSlices(t, assert.Value(engine.Present(ctx, "k", ids)), ids[2:])
	})
}

func TestAnExpiryThatCannotCountItsRowsSaysSo(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		writer := kindOn(bucket.Do, everyWrite)
		fill(t, writer, "secret", 2, 1)

		expiring := kindOn(losingOneReply(bucket, func() { commitTimes(t, writer, 40) }), everyWrite)
		assert.ErrorIs(t, assert.Err(expireBelow(t.Context(), expiring, 1)), backends.ErrUnknown)
		assert.EqualSlices(t, holding(bucket, idOf("secret", 0)), nil)
	})
}

func TestCleanSparesWhatASlowWriterAdopts(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		fill(t, kindOn(bucket.Do, everyWrite), "id", 1, 1)

		// The segment and the marker are stored, and the head is not.
		slow := kindOn(before(bucket, writesHead, func() { assert.Equal(t, clean(t, bucket), 2) }), everyWrite)
		assert.Value(slow.Commit(t.Context(), "k", fenceOf(t, slow, "k"), durable.StoredRecord{Body: []byte("{}"), Behind: true}))

		engine := kindOn(bucket.Do, everyWrite)
		assert.Equal(t, len(assert.Value(engine.Rows(t.Context(), "k"))), 1)
		assert.Equal(t, assert.Value(engine.Lag(t.Context())).Pending, 1)
		assert.Equal(t, clean(t, bucket), 0)
	})
}

func TestAListingRemovesAMarkerThatWasLeft(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		ctx, engine := t.Context(), kindOn(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodDelete {
				return denied()
			}
			return bucket.Do(r)
		}, realSize)

		stored := assert.Value(engine.Commit(ctx, "k", 0, durable.StoredRecord{Body: []byte("{}"), Behind: true}))
		assert.Must(t, engine.Settle(ctx, "k", stored.Fence, []byte("{}"), nil))
		assert.Equal(t, assert.Value(engine.Lag(ctx)), backends.Lag{})
		assert.Equal(t, len(holding(bucket, "/pending/")), 1)

		assert.Value(kindOn(bucket.Do, realSize).Lag(ctx))
		assert.EqualSlices(t, holding(bucket, "/pending/"), nil)
	})
}

func TestCleanRemovesTheNameOfADeletedKeyOnlyIfThatIsSafe(t *testing.T) {
	tests := map[string]struct {
		faults  fakebucket.Faults
		after   time.Duration
		removed int
	}{
		"after an hour":            {after: 61 * time.Minute, removed: 1},
		"too early":                {after: 59 * time.Minute},
		"unconditional deletions":  {faults: fakebucket.Faults{IgnoresIfMatchOfDelete: true}, after: 2 * time.Hour},
		"writes of absent objects": {faults: fakebucket.Faults{IgnoresIfMatchIfAbsent: true}, after: 2 * time.Hour},
	}
	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			bucket := newFake()
			bucket.SetFaults(test.faults)
			db := process(bucket.Do, everyWrite)
			engine := db.Kind("test").(outboxtest.ThroughEngine)

			fill(t, engine, "id", 2, 1)
			assert.Must(t, engine.Delete(t.Context(), "k", fenceOf(t, engine, "k")))
			assert.Must(t, engine.Put(t.Context(), "rows only", outboxtest.StoredRows("late")))
			assert.EqualSlices(t, assert.Value(db.Kinds(t.Context())), nil)

			time.Sleep(test.after)
			assert.Equal(t, clean(t, bucket), test.removed)
			assert.Equal(t, len(holding(bucket, "/heads/")), 2-test.removed)
			assert.EqualSlices(t, holding(bucket, "absent"), nil)

			fill(t, engine, "again", 2, 1)
			assert.Equal(t, len(assert.Value(engine.Rows(t.Context(), "k"))), 2)
		})
	}
}

func TestCleanSparesAKeyThatIsCreatedAgain(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		engine := kindOn(bucket.Do, realSize)
		fill(t, engine, "id", 1, 1)
		assert.Must(t, engine.Delete(t.Context(), "k", fenceOf(t, engine, "k")))
		time.Sleep(2 * time.Hour)

		deletesHead := func(r *http.Request) bool {
			return r.Method == http.MethodDelete && strings.Contains(r.URL.Path, "/heads/")
		}
		cleaner := process(before(bucket, deletesHead, func() { fill(t, engine, "again", 1, 1) }), realSize)

		assert.Equal(t, assert.Value(cleaner.Clean(t.Context())), 0)
		assert.Equal(t, len(assert.Value(engine.Rows(t.Context(), "k"))), 1)
	})
}

func TestErasureInABucket_LeavesOlderVersionsToTheirRule(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		bucket.SetVersioning(fakebucket.Enabled)
		engine := kindOn(bucket.Do, everyWrite)

		fill(t, engine, "secret", 3, 1)
		assert.Must(t, engine.Delete(t.Context(), "k", fenceOf(t, engine, "k")))
		time.Sleep(2 * time.Hour)
		assert.Equal(t, clean(t, bucket), 1)

		assert.Equal(t, len(holding(bucket, "secret")), 3)
		for name := range bucket.Objects() {
			assert.NotContains(t, name, "/kinds/")
		}

		fill(t, engine, "again", 2, 1)
		assert.Equal(t, len(assert.Value(engine.Rows(t.Context(), "k"))), 2)
	})
}

func TestAKeyIsDeletedAndWrittenAgainInAVersionedBucket(t *testing.T) {
	t.Parallel()
	ctx, client := t.Context(), serverClient(serverAddress(t))

	db := assert.Value(s3.Open(ctx, client, versionedBucket, newPrefix())).WithSegmentsOf(everyWrite)
	engine := db.Kind("test").(outboxtest.ThroughEngine)
	fill(t, engine, "secret", 5, 1)
	assert.Must(t, engine.Delete(ctx, "k", fenceOf(t, engine, "k")))

	fill(t, engine, "again", 3, 1)
	assert.Equal(t, assert.Value(db.Clean(ctx)), 0)
	assert.Equal(t, len(assert.Value(engine.Rows(ctx, "k"))), 3)
}

// SeaweedFS can list a version that is being written as an older one.
func TestCleanLosesNoInputOfAVersionedBucket(t *testing.T) {
	t.Parallel()
	ctx, client, config := t.Context(), serverClient(serverAddress(t)), newPrefix()
	writer := assert.Value(s3.Open(ctx, client, versionedBucket, config)).Kind("test")
	cleaner := assert.Value(s3.Open(ctx, client, versionedBucket, config))
	c := openCounter(t, writer)

	var callers sync.WaitGroup
	var working atomic.Int64
	for _, key := range []string{"a", "b", "c", "d"} {
		assert.Value(c.try(key, "old"))
		assert.Must(t, writer.Delete(ctx, key, fenceOf(t, writer, key)))

		working.Add(1)
		callers.Go(func() {
			defer working.Add(-1)
			for n := range 150 {
				got, err := c.try(key, idOf("id", n))
				if err != nil || got != n+1 {
					t.Errorf("%s: got the number %d and %v, want %d", key, got, err, n+1)
					return
				}
			}
		})
	}

	for working.Load() > 0 {
		assert.NoError(t, assert.Err(cleaner.Clean(ctx)))
	}
	callers.Wait()
}

func TestPagesAndExpiryAtEveryLevel(t *testing.T) {
	t.Parallel()
	const rows = 290 * 3 // An index of 256 segments, two of 16, a segment, and the tail.

	bucket := newInstantFake()
	ids := fill(t, kindOn(bucket.Do, everyWrite), "id", 290, 3)
	assert.Equal(t, len(holding(bucket, "/parts/")), 289+3+16)

	first := 0
	for _, cutoff := range []int{1, 100, 800, rows} {
		engine := kindOn(bucket.Do, everyWrite)
		assert.Equal(t, assert.Value(expireBelow(t.Context(), engine, cutoff)), cutoff-first)
		first = cutoff

		assert.EqualSlices(t, holding(bucket, ids[cutoff-1]), nil)
		assert.Equal(t, clean(t, bucket), 0)
		assert.Equal(t, len(assert.Value(engine.Present(t.Context(), "k", ids))), rows-cutoff)

		for _, newestFirst := range []bool{false, true} {
			got := allPages(t, engine, newestFirst)

			assert.Equal(t, len(got), rows-cutoff)
			for i, n := range got {
				want := cutoff + i
				if newestFirst {
					want = rows - 1 - i
				}
				assert.Equal(t, n, want)
			}
		}
	}
	assert.EqualSlices(t, holding(bucket, "/parts/"), nil)
}

func allPages(t *testing.T, engine durable.Engine, newestFirst bool) (rows []int) {
	for query := (outbox.PageQuery{Size: 97, NewestFirst: newestFirst}); ; {
		page, next, err := outbox.OnEngine[int](engine).Page(t.Context(), "k", query)
		assert.Must(t, err)

		for _, entry := range page {
			rows = append(rows, entry.Row)
		}
		if next == "" {
			return rows
		}
		query.Cursor = next
	}
}
