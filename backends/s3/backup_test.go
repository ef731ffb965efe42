package s3_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
)

// tryBackUp returns what a backup has saved, under the default prefix. The backup may only read, and save no name twice.
func tryBackUp(t *testing.T, transport fakebucket.Func) (map[string][]byte, error) {
	t.Helper()
	db := process(func(r *http.Request) (*http.Response, error) {
		assert.Equal(t, r.Method, http.MethodGet)
		return transport(r)
	}, realSize)

	var mu sync.Mutex
	saved := map[string][]byte{}

	err := db.Backup(t.Context(), func(name string, content []byte) error {
		mu.Lock()
		defer mu.Unlock()

		for _, earlier := range []string{name, "format"} {
			if _, found := saved["goferry/"+earlier]; found {
				t.Errorf("%s is saved after %s", name, earlier)
			}
		}
		saved["goferry/"+name] = content
		return nil
	})
	return saved, err
}

// restoredFrom backs up the store behind transport, and returns a bucket with that backup.
func restoredFrom(t *testing.T, transport fakebucket.Func) *fakebucket.Bucket {
	t.Helper()
	saved, err := tryBackUp(t, transport)
	assert.Must(t, err)

	restored := newInstantFake()
	restored.Restore(saved)
	open(t, fakeClient(restored.Do), s3.Config{Existing: true})
	return restored
}

func asksFor(r *http.Request, folder string) bool {
	return r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/"+folder+"/")
}

func asksForAPart(r *http.Request) bool { return asksFor(r, "parts") }
func asksForAHead(r *http.Request) bool { return asksFor(r, "heads") }

func listsHeads(r *http.Request) bool {
	return strings.HasSuffix(r.URL.Query().Get("prefix"), "/heads/")
}

// rowIDs reads all parts of the key "k".
func rowIDs(t *testing.T, bucket *fakebucket.Bucket) (ids []string) {
	t.Helper()
	engine := kindOn(bucket.Do, everyWrite)

	rows, err := engine.Rows(t.Context(), "k")
	assert.Must(t, err)
	for _, row := range rows {
		ids = append(ids, row.ID)
	}

	assert.Equal(t, len(assert.Value(engine.Present(t.Context(), "k", ids))), len(ids))
	return ids
}

// assertSameStore compares all objects but the declaration, which a [process] does not write.
func assertSameStore(t *testing.T, got, want *fakebucket.Bucket) {
	t.Helper()
	gotObjects, wantObjects := got.Objects(), want.Objects()
	delete(gotObjects, "goferry/format")
	delete(gotObjects, "goferry/backup") // The claim of a target.

	assert.EqualSlices(t, slices.Sorted(maps.Keys(gotObjects)), slices.Sorted(maps.Keys(wantObjects)))
	assert.Equal(t, maps.EqualFunc(gotObjects, wantObjects, bytes.Equal), true)
}

func TestABackupOfAnIdleStoreHasAllItsObjects(t *testing.T) {
	t.Parallel()
	ctx, bucket := t.Context(), newInstantFake()
	db := process(bucket.Do, everyWrite)
	fill(t, kindOn(bucket.Do, everyWrite), "id", writesForAnIndex, 2)

	keys := []string{"heads", "parts", "format", "", "..", "../a/b", "K", "\xff\x00", strings.Repeat("long ", 50)}
	for _, kind := range []string{"test", "heads", "a.b"} {
		for _, key := range keys {
			assert.Value(db.Kind(kind).Commit(ctx, key, 0, durable.StoredRecord{Body: []byte("{}"), Behind: true}))
			assert.Must(t, db.Kind(kind).Put(ctx, key, []durable.StoredRow{{ID: "a"}}))
			assert.Must(t, db.Kind(kind).Put(ctx, key, []durable.StoredRow{{ID: "b"}}))
		}
	}

	restored := restoredFrom(t, bucket.Do)
	assertSameStore(t, restored, bucket)
	assert.Equal(t, assert.Value(kindOn(restored.Do, realSize).Lag(ctx)).Pending, int64(len(keys)))
}

func TestABackupLeavesOutWhatNoReadNeeds(t *testing.T) {
	t.Parallel()
	ctx, bucket := t.Context(), newInstantFake()
	engine := kindOn(bucket.Do, everyWrite)
	ids := append(fill(t, engine, "expired", 1, 3), fill(t, engine, "id", 260, 1)...)

	assert.Value(engine.Commit(ctx, "deleted", 0, record("{}")))
	assert.Must(t, engine.Delete(ctx, "deleted", fenceOf(t, engine, "deleted")))

	// A crash has kept the rows from being erased.
	objects := bucket.Objects()
	assert.Must(t, engine.RemoveRows(ctx, "k", fenceOf(t, engine, "k"), []string{ids[0], ids[2], ids[3]}))
	objects["goferry/kinds/test/heads/k"] = bucket.Objects()["goferry/kinds/test/heads/k"]
	objects["goferry/kinds/test/heads/.DS_Store"] = nil
	bucket.Restore(objects)

	restored := restoredFrom(t, bucket.Do)
	assert.EqualSlices(t, rowIDs(t, restored), append(ids[1:2:2], ids[4:]...))
	for _, text := range []string{"deleted", ".DS_Store", ids[0], ids[2], ids[3]} {
		assert.EqualSlices(t, holding(restored, text), nil)
	}

	const segments, indexes = 259, 1
	assert.Equal(t, len(holding(restored, "/parts/")), segments+indexes)
}

func TestExactBackups_BesideAChore(t *testing.T) {
	expire := func(limit int) func(*testing.T, *fakebucket.Bucket) {
		return func(t *testing.T, bucket *fakebucket.Bucket) {
			assert.Value(expireBelow(t.Context(), kindOn(bucket.Do, everyWrite), limit))
		}
	}
	write := func(t *testing.T, bucket *fakebucket.Bucket) { fill(t, kindOn(bucket.Do, everyWrite), "new", 3, 2) }
	remove := func(t *testing.T, bucket *fakebucket.Bucket) {
		engine := kindOn(bucket.Do, everyWrite)
		assert.NoError(t, engine.Delete(t.Context(), "k", fenceOf(t, engine, "k")))
	}
	cleanLater := func(t *testing.T, bucket *fakebucket.Bucket) {
		time.Sleep(2 * time.Hour)
		clean(t, bucket)
	}

	tests := map[string][]func(*testing.T, *fakebucket.Bucket){
		"writes":                      {write},
		"the expiry of a row":         {expire(1)},
		"the expiry of a segment":     {expire(3)},
		"the expiry of an index":      {expire(33)},
		"an expiry and Clean":         {expire(5), cleanLater},
		"rows that are sealed and go": {write, expire(37)},
		"Delete":                      {remove},
		"Delete and Clean":            {remove, cleanLater},
		"a new record":                {remove, write},
		"a new life":                  {remove, cleanLater, write},
	}
	for name, chores := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			bucket := newInstantFake()
			earlier := fill(t, kindOn(bucket.Do, everyWrite), "old", writesForAnIndex, 2)
			objects := bucket.Objects()

			// The chores come before the request with this number.
			const head, index, firstPart, laterPart = 4, 5, 6, 15
			for _, moment := range []int64{head, index, firstPart, laterPart} {
				bucket.Restore(objects)

				var requests atomic.Int64
				restored := restoredFrom(t, func(r *http.Request) (*http.Response, error) {
					if requests.Add(1) == moment {
						for _, chore := range chores {
							chore(t, bucket)
						}
					}
					return bucket.Do(r.WithContext(context.WithoutCancel(r.Context())))
				})

				assert.Equal(t, requests.Load() >= moment, true)
				assertRestored(t, restored, earlier, rowIDs(t, bucket))
			}
		})
	}
}

// assertRestored checks that the key "k" has the rows of one of two moments, and works. It may be deleted only if the later
// moment has none of the earlier rows.
func assertRestored(t *testing.T, restored *fakebucket.Bucket, earlier, later []string) {
	t.Helper()
	got := rowIDs(t, restored)

	isBetween := len(got) == 0 && !slices.Contains(later, earlier[len(earlier)-1])
	if !slices.Equal(got, earlier) && !slices.Equal(got, later) && !isBetween {
		t.Errorf("got %v, want %v or %v", got, earlier, later)
	}

	clean(t, restored)
	for _, id := range earlier {
		if !slices.Contains(got, id) {
			assert.EqualSlices(t, holding(restored, id), nil)
		}
	}

	added := fill(t, kindOn(restored.Do, everyWrite), "after", 2, 1)
	assert.EqualSlices(t, rowIDs(t, restored), append(got, added...))
}

func TestARestoredStoreKnowsDuplicatesAndTakesNewInputs(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newInstantFake()
		engine := kindOn(bucket.Do, fewRows)
		live := openCounter(t, engine)
		for n := range 30 {
			live.number(t, idOf("id", n))
		}

		restored := restoredFrom(t, before(bucket, asksForAPart, func() { assert.Value(expireBelow(t.Context(), engine, 3)) }))

		c := openCounter(t, kindOn(restored.Do, fewRows))
		assert.EqualSlices(t, []int{c.number(t, idOf("id", 2)), c.number(t, idOf("id", 29)), c.number(t, "new")}, []int{3, 30, 31})
	})
}

func TestABackupOutrunsAnExpiryThatNeverPauses(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newInstantFake()
		engine := kindOn(bucket.Do, everyWrite)
		ids := fill(t, engine, "id", 4, 50)

		var mu sync.Mutex
		expired, reads := 0, 0
		restored := restoredFrom(t, func(r *http.Request) (*http.Response, error) {
			mu.Lock()
			defer mu.Unlock()

			if asksForAPart(r) {
				reads++
			}
			expired++
			assert.Value(expireBelow(t.Context(), engine, expired))
			return bucket.Do(r)
		})

		assert.Equal(t, reads, 3)
		got := rowIDs(t, restored)
		assert.EqualSlices(t, got, ids[len(ids)-len(got):])
		assert.Equal(t, len(got) >= len(ids)-expired, true)
	})
}

// The segments are saved for a later head than the one that the second read returns.
func TestABackupSavesNoHeadThatIsOlderThanItsParts(t *testing.T) {
	t.Parallel()
	bucket, old := newInstantFake(), newInstantFake()
	engine := kindOn(bucket.Do, everyWrite)
	ids := fill(t, engine, "id", 3, 3)
	old.Restore(bucket.Objects())
	assert.Value(expireBelow(t.Context(), engine, 1))

	var reads atomic.Int64
	live := before(bucket, asksForAPart, func() { assert.Value(expireBelow(t.Context(), engine, 2)) })
	restored := restoredFrom(t, func(r *http.Request) (*http.Response, error) {
		if asksForAHead(r) && reads.Add(1) == 2 {
			return old.Do(r)
		}
		return live(r)
	})
	assert.EqualSlices(t, rowIDs(t, restored), ids[2:])
}

func TestABackupFailsOnADamagedKeyAndNamesIt(t *testing.T) {
	for _, key := range []string{"a b", strings.Repeat("long ", 50)} {
		assert.RunInBubble(t, key[:3], func(t *testing.T) {
			bucket := newInstantFake()
			engine := kindOn(bucket.Do, everyWrite)
			for n := range writesForAnIndex {
				assert.Must(t, engine.Put(t.Context(), key, []durable.StoredRow{{ID: idOf("id", n)}}))
			}
			whole := bucket.Objects()

			for name, text := range whole {
				isHead := strings.Contains(name, "/heads/")

				for _, isMissing := range []bool{false, !isHead} {
					objects := maps.Clone(whole)
					objects[name] = text[:len(text)-1]
					if isMissing {
						delete(objects, name)
					}
					bucket.Restore(objects)

					saved, err := tryBackUp(t, bucket.Do)
					assert.Contains(t, fmt.Sprint(err), "the store is damaged", `kind "test"`, name)
					assert.Equal(t, saved["goferry/format"] == nil, true)
					if !isHead {
						assert.ErrorContains(t, err, `key "`+key[:3])
					}
				}
			}
		})
	}
}

func TestABackupFailsOnASegmentThatLacksARow(t *testing.T) {
	t.Parallel()
	for lost := range 3 {
		bucket := newInstantFake()
		engine := kindOn(bucket.Do, everyWrite)
		ids := fill(t, engine, "id", 2, 3)

		const head = "goferry/kinds/test/heads/k"
		earlier := bucket.Objects()[head]
		assert.Must(t, engine.RemoveRows(t.Context(), "k", fenceOf(t, engine, "k"), ids[lost:lost+1]))

		objects := bucket.Objects()
		objects[head] = earlier
		bucket.Restore(objects)
		assert.ErrorContains(t, assert.Err(tryBackUp(t, bucket.Do)), "lacks rows")
	}
}

var listedEntries = regexp.MustCompile(`<Contents>.*</Contents>|<CommonPrefixes>.*</CommonPrefixes>`)

func TestOneWrongAnswerLeavesNoKeyOutOfABackup(t *testing.T) {
	emptied := newInstantFake()
	changeListing := func(entries string) func(*http.Request, *http.Response) *http.Response {
		return func(r *http.Request, reply *http.Response) *http.Response {
			if fakebucket.NameOf(r) == "" {
				rewrite(reply, func(body []byte) []byte { return listedEntries.ReplaceAll(body, []byte(entries)) })
			}
			return reply
		}
	}

	tests := map[string]func(*http.Request, *http.Response) *http.Response{
		"an empty listing":   changeListing(""),
		"a repeated listing": changeListing("$0$0"),
		"an absent object, or the head of an earlier deletion": func(r *http.Request, _ *http.Response) *http.Response {
			return assert.Value(emptied.Do(r))
		},
	}
	for name, falsify := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			bucket := newInstantFake()
			engine := kindOn(bucket.Do, everyWrite)
			fill(t, engine, "deleted", 1, 1)
			assert.Must(t, engine.Delete(t.Context(), "k", fenceOf(t, engine, "k")))
			emptied.Restore(bucket.Objects())

			fill(t, engine, "id", writesForAnIndex, 1)
			assert.Value(engine.Commit(t.Context(), "other", 0, record("{}")))

			for moment, hasCome := int64(1), true; hasCome; moment++ {
				var requests atomic.Int64
				restored := restoredFrom(t, func(r *http.Request) (*http.Response, error) {
					reply := assert.Value(bucket.Do(r))
					if requests.Add(1) == moment {
						reply = falsify(r, reply)
					}
					return reply, nil
				})

				hasCome = requests.Load() >= moment
				assertSameStore(t, restored, bucket)
			}
		})
	}
}

func TestABackupFailsIfAListedHeadStaysAbsent(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newInstantFake()
		ids := fill(t, kindOn(bucket.Do, everyWrite), "id", 2, 1)

		absentFor := func(reads int) fakebucket.Func {
			return func(r *http.Request) (*http.Response, error) {
				if asksForAHead(r) && reads > 0 {
					reads--
					return fakebucket.Refusal(http.StatusNotFound, "NoSuchKey"), nil
				}
				return bucket.Do(r)
			}
		}

		assert.EqualSlices(t, rowIDs(t, restoredFrom(t, absentFor(7))), ids)
		assert.ErrorContains(t, assert.Err(tryBackUp(t, absentFor(8))), `key "k": the server lists this head but calls it absent`)
	})
}

func TestABackupHasTheKeysOfAllPagesOnce(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()
	engine := kindOn(bucket.Do, realSize)
	for n := range 1001 {
		assert.Value(engine.Commit(t.Context(), fmt.Sprint("k", n), 0, record("{}")))
	}

	listings := 0
	restored := restoredFrom(t, func(r *http.Request) (*http.Response, error) {
		if !listsHeads(r) {
			return bucket.Do(r)
		}

		listings++
		if listings == 2 { // A new key pushes a saved one to the second page, which this listing denies.
			assert.Value(engine.Commit(t.Context(), "a", 0, record("{}")))
			return newInstantFake().Do(r)
		}
		return bucket.Do(r)
	})
	assertSameStore(t, restored, bucket)
}

func TestTheRequestsOfABackup(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()
	engine := kindOn(bucket.Do, everyWrite)
	fill(t, engine, "id", writesForAnIndex, 1)
	for _, key := range []string{"small", "deleted"} {
		assert.Value(engine.Commit(t.Context(), key, 0, record("{}")))
	}
	assert.Must(t, engine.Delete(t.Context(), "deleted", fenceOf(t, engine, "deleted")))

	bucket.TakeCounts()
	assert.Value(tryBackUp(t, bucket.Do))

	const heads, segments, twice = 2, 18, 2 // It reads the deleted key and the index twice.
	assert.Equal(t, bucket.TakeCounts(), fakebucket.Counts{List: 4, Get: heads + segments + 2*twice})
}

func TestABackupHoldsFewPartsAtOnce(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newInstantFake()
		db := process(bucket.Do, everyWrite)
		for n := range 100 {
			assert.Must(t, db.Kind("test").Put(t.Context(), fmt.Sprint("k", n%10), []durable.StoredRow{{ID: idOf("id", n)}}))
		}

		var held atomic.Int64
		assert.NoError(t, db.Backup(t.Context(), func(name string, _ []byte) error {
			if !strings.Contains(name, "/parts/") {
				return nil
			}

			defer held.Add(-1)
			if held.Add(1) > 32 {
				return errors.New("too many parts")
			}
			time.Sleep(time.Second)
			return nil
		}))
	})
}

func TestABackupEndsWithTheErrorOfSaveOrOfItsContext(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()
	db := process(bucket.Do, everyWrite)
	fill(t, kindOn(bucket.Do, everyWrite), "id", 3, 1)
	assert.Value(db.Kind("test").Commit(t.Context(), "late", 0, durable.StoredRecord{Body: []byte("{}"), Behind: true}))

	errFull := errors.New("the disk is full")
	for _, failing := range []string{"/parts/", "/pending/", "/heads/", "format"} {
		err := db.Backup(t.Context(), func(name string, _ []byte) error {
			if strings.Contains(name, failing) {
				return errFull
			}
			assert.NotContains(t, name, "format")
			return nil
		})
		assert.ErrorIs(t, err, errFull)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	assert.ErrorIs(t, db.Backup(ctx, func(name string, _ []byte) error {
		cancel()
		assert.NotContains(t, name, "format")
		return nil
	}), context.Canceled)
}
