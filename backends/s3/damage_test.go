package s3_test

import (
	"maps"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
)

// With 19 writes, the key has an index, its 16 segments, two more, and a row in its head.
const writesForAnIndex = 19

func TestAMissingOrDamagedObjectIsNamed(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		ids := fill(t, kindOn(bucket.Do, everyWrite), "id", writesForAnIndex, 1)
		whole := bucket.Objects()
		assert.Equal(t, len(whole), 20)

		for name, text := range whole {
			flipped := append([]byte(nil), text...)
			flipped[len(text)-6] ^= 1

			damages := map[string][]byte{"cut": text[:len(text)-8], "flipped": flipped, "empty": {}, "missing": nil}
			for damage, left := range damages {
				objects := maps.Clone(whole)
				objects[name] = left
				if damage == "missing" && strings.Contains(name, "/heads/") {
					continue // Nothing can tell that from a new key.
				}
				if damage == "missing" {
					delete(objects, name)
				}
				bucket.Restore(objects)

				_, err := kindOn(bucket.Do, everyWrite).FindRows(t.Context(), "k", ids)
				assert.ErrorContains(t, err, name)
				assert.Equal(t, failure.IsPermanent(err), true)
			}
		}
	})
}

func withoutFirstPart(bucket *fakebucket.Bucket) (name string) {
	name = holding(bucket, "/parts/")[0]

	objects := bucket.Objects()
	delete(objects, name)
	bucket.Restore(objects)
	return name
}

func TestAMissingPartStopsItsKeyAndNoOther(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		first := openCounter(t, kindOn(bucket.Do, everyWrite))
		first.number(t, "a")
		first.number(t, "b")

		whole := bucket.Objects()
		name := withoutFirstPart(bucket)
		c := openCounter(t, kindOn(bucket.Do, everyWrite))

		for _, id := range []string{"a", "new"} {
			_, err := c.try("k", id)
			assert.ErrorContains(t, err, name)
			assert.NotContains(t, err.Error(), "accepted before")
			assert.Equal(t, failure.IsBadInput(err), false)
		}
		assert.Equal(t, assert.Value(c.try("other", "a")), 1)

		bucket.Restore(whole)
		assert.EqualSlices(t, []int{c.number(t, "a"), c.number(t, "new")}, []int{1, 3})

		withoutFirstPart(bucket)
		engine := kindOn(bucket.Do, everyWrite)
		assert.NoError(t, engine.Delete(t.Context(), "k", fenceOf(t, engine, "k")))
	})
}

func TestAMissingPartIsReportedWhileItsKeyIsWritten(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		writer := kindOn(bucket.Do, realSize)
		fill(t, kindOn(bucket.Do, everyWrite), "id", 2, 1)
		name := withoutFirstPart(bucket)

		reads := 0
		reader := kindOn(func(r *http.Request) (*http.Response, error) {
			reads++
			if reads > 10 {
				return denied()
			}

			assert.Value(writer.Commit(t.Context(), "k", fenceOf(t, writer, "k"), record("busy")))
			return bucket.Do(r)
		}, realSize)

		assert.ErrorContains(t, assert.Err(reader.Rows(t.Context(), "k")), name)
	})
}

func TestACutReplyIsReadAgain(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		ids := fill(t, kindOn(bucket.Do, everyWrite), "id", writesForAnIndex, 1)

		for _, tenths := range []int{0, 1, 5, 9} {
			cut := newSeen()
			engine := kindOn(func(r *http.Request) (*http.Response, error) {
				reply, err := bucket.Do(r)
				if err == nil && cut.first(r.URL.String()) {
					rewrite(reply, func(body []byte) []byte { return body[:len(body)*tenths/10] })
				}
				return reply, err
			}, everyWrite)

			assert.Equal(t, len(assert.Value(engine.FindRows(t.Context(), "k", ids))), len(ids))

			keys, _, err := engine.List(t.Context(), durable.AllKeys, "")
			assert.Must(t, err)
			assert.EqualSlices(t, keys, []string{"k"})
		}
	})
}

// A server that encrypts objects may list the size of their blocks.
func TestOtherListedSizesHideNoKey(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()
	engine := kindOn(func(r *http.Request) (*http.Response, error) {
		reply := assert.Value(bucket.Do(r))
		if r.URL.Query().Has("list-type") {
			rewrite(reply, func(body []byte) []byte { return regexp.MustCompile(`<Size>\d+`).ReplaceAll(body, []byte("<Size>256")) })
		}
		return reply, nil
	}, realSize)

	assert.Value(engine.Commit(t.Context(), "k", 0, durable.StoredRecord{Body: []byte("{}"), Behind: true}))
	for _, listing := range []durable.Listing{durable.AllKeys, durable.PendingKeys} {
		keys, _, err := engine.List(t.Context(), listing, "")
		assert.Must(t, err)
		assert.EqualSlices(t, keys, []string{"k"})
	}
}

func TestListingsSkipForeignObjectsAndSurviveADamagedHead(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()
	db := process(bucket.Do, realSize)
	for _, key := range []string{"damaged", "whole"} {
		assert.Value(db.Kind("test").Commit(t.Context(), key, 0, durable.StoredRecord{Body: []byte("{}"), Behind: true}))
	}

	objects := bucket.Objects()
	objects["goferry/kinds/test/heads/damaged"] = []byte("no")
	foreign := []string{"test/heads/", "test/heads/.DS_Store", "test/heads/a/b", "test/pending/", "test/parts/k/notes.txt", "my files/a"}
	for _, name := range foreign {
		objects["goferry/kinds/"+name] = nil
	}
	bucket.Restore(objects)

	for _, listing := range []durable.Listing{durable.AllKeys, durable.PendingKeys} {
		keys, _, err := db.Kind("test").List(t.Context(), listing, "")
		assert.Must(t, err)
		assert.EqualSlices(t, keys, []string{"damaged", "whole"})
	}
	assert.EqualSlices(t, assert.Value(db.Kinds(t.Context())), []string{"test"})

	assert.ErrorContains(t, assert.Err(db.Clean(t.Context())), "heads/damaged")
	assert.Equal(t, len(bucket.Objects()), len(objects))
}

func TestAHeadUnderAnotherNameIsRefused(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()
	fill(t, kindOn(bucket.Do, realSize), "id", 1, 1)

	bucket.Restore(map[string][]byte{"goferry/kinds/test/heads/K": bucket.Objects()["goferry/kinds/test/heads/k"]})
	assert.ErrorContains(t, assert.Err(kindOn(bucket.Do, realSize).Read(t.Context(), "K")), "another key")
}

func TestALaterFormatIsNotOverwritten(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()
	bucket.Restore(map[string][]byte{"goferry/kinds/test/heads/k": []byte("goferry 2 head\n")})

	engine := kindOn(bucket.Do, realSize)
	assert.ErrorIs(t, assert.Err(engine.Commit(t.Context(), "k", 0, record("{}"))), backends.ErrUndecodable)
	assert.Equal(t, bucket.TakeCounts().Put, 0)
}

// A restore needs all processes stopped. One that has kept running still applies no input twice.
func TestARestoreBesideAProcess(t *testing.T) {
	for name, keepsLaterParts := range map[string]bool{"exact": false, "over the later objects": true} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			bucket := newFake()
			a, b := openCounter(t, kindOn(bucket.Do, everyWrite)), openCounter(t, kindOn(bucket.Do, everyWrite))

			a.number(t, "first")
			backup := bucket.Objects()
			for _, id := range []string{"lost1", "lost2", "lost3", "lost4", "lost5", "lost6"} {
				a.number(t, id)
			}

			restored := map[string][]byte{}
			if keepsLaterParts {
				restored = bucket.Objects()
			}
			maps.Copy(restored, backup)
			bucket.Restore(restored)

			assert.EqualSlices(t, []int{b.number(t, "p"), b.number(t, "q"), a.number(t, "p")}, []int{2, 3, 2})

			assert.Value(process(bucket.Do, everyWrite).Clean(t.Context()))
			assert.EqualSlices(t, holding(bucket, "lost"), nil)
			assert.EqualSlices(t, []int{a.number(t, "lost1"), a.number(t, "q")}, []int{4, 3})
		})
	}
}

// The backup has a full tail, which has since been sealed and partly expired.
func TestARestoredTailIsSealedUnderANewName(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()
	engine := kindOn(bucket.Do, everyWrite)
	ids := fill(t, engine, "id", 1, 2)
	backup := bucket.Objects()

	commitTimes(t, engine, 1)
	assert.Equal(t, assert.Value(expireBelow(t.Context(), engine, 1)), 1)

	restored := bucket.Objects()
	maps.Copy(restored, backup)
	bucket.Restore(restored)

	commitTimes(t, kindOn(bucket.Do, everyWrite), 1)
	assert.EqualSlices(t, assert.Value(kindOn(bucket.Do, everyWrite).Present(t.Context(), "k", ids)), ids)
}

func TestARestoredRowIsNotHiddenByTheCache(t *testing.T) {
	t.Parallel()
	ctx, bucket := t.Context(), newInstantFake()
	other, cached := kindOn(bucket.Do, everyWrite), kindOn(bucket.Do, everyWrite)
	ids := fill(t, other, "id", 2, 3)
	backup := bucket.Objects()

	assert.Must(t, other.RemoveRows(ctx, "k", fenceOf(t, other, "k"), ids[:1]))
	assert.EqualSlices(t, assert.Value(cached.Present(ctx, "k", ids[:2])), ids[1:2])

	bucket.Restore(backup)
	assert.Must(t, other.RemoveRows(ctx, "k", fenceOf(t, other, "k"), ids[1:2]))
	assert.EqualSlices(t, assert.Value(cached.Present(ctx, "k", ids[:1])), ids[:1])
}

func TestCleanRestoresAMissingMarker(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()
	engine := kindOn(bucket.Do, realSize)
	assert.Value(engine.Commit(t.Context(), "k", 0, durable.StoredRecord{Body: []byte("{}"), Behind: true}))

	objects := bucket.Objects()
	delete(objects, holding(bucket, "/pending/")[0])
	bucket.Restore(objects)

	clean(t, bucket)
	assert.Equal(t, assert.Value(engine.Lag(t.Context())).Pending, 1)
}

// S3 can call an object absent just after versioning is enabled.
func TestAFalseAbsenceOfAHeadRemovesNothing(t *testing.T) {
	t.Parallel()
	ctx, bucket := t.Context(), newInstantFake()
	engine := kindOn(bucket.Do, everyWrite)
	ids := fill(t, engine, "id", 3, 1)
	assert.Value(engine.Commit(ctx, "k", fenceOf(t, engine, "k"), durable.StoredRecord{Body: []byte("{}"), Behind: true}))

	var reads atomic.Int64
	db := process(func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/heads/") && reads.Add(1)%3 != 0 {
			return fakebucket.Refusal(http.StatusNotFound, "NoSuchKey"), nil
		}
		return bucket.Do(r)
	}, everyWrite)

	assert.Value(db.Kind("test").Lag(ctx))
	assert.Equal(t, assert.Value(db.Clean(ctx)), 0)

	fresh := kindOn(bucket.Do, everyWrite)
	assert.EqualSlices(t, assert.Value(fresh.Present(ctx, "k", ids)), ids)
	assert.Equal(t, assert.Value(fresh.Lag(ctx)).Pending, 1)
}

func TestAPartUnderAnotherNameIsRefused(t *testing.T) {
	t.Parallel()
	var names []string
	var bucket *fakebucket.Bucket
	objects := map[string][]byte{}

	for _, prefix := range []string{"other", "own"} {
		bucket = newInstantFake()
		fill(t, kindOn(bucket.Do, everyWrite), prefix, 2, 1)
		names = append(names, holding(bucket, "/parts/")[0])
		maps.Copy(objects, bucket.Objects())
	}
	objects[names[1]] = objects[names[0]]
	bucket.Restore(objects)

	assert.ErrorContains(t, assert.Err(kindOn(bucket.Do, everyWrite).Rows(t.Context(), "k")), "content of another object")
}

// Users hold backups that copied the heads first. Between those two steps, a larger index replaces those of the copied head.
func TestABackupOfHeadsAndThenPartsIsWhole(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()
	engine := kindOn(bucket.Do, everyWrite)
	ids := fill(t, engine, "id", 250, 1)

	const head = "goferry/kinds/test/heads/k"
	copied := bucket.Objects()[head]
	fill(t, engine, "later", 10, 1)
	clean(t, bucket)

	backup := bucket.Objects()
	backup[head] = copied
	bucket.Restore(backup)
	clean(t, bucket)

	assert.EqualSlices(t, assert.Value(kindOn(bucket.Do, everyWrite).Present(t.Context(), "k", ids)), ids)
	assert.EqualSlices(t, holding(bucket, "later"), nil)
}
