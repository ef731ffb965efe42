package s3_test

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
)

// Each operation runs once for each of its reads and each wrong answer that the read could get. The operation may fail,
// but afterwards the key "k" must have its record and all its rows, and a sweeper must find it.
func TestOneWrongAnswer_DestroysNothing(t *testing.T) {
	t.Parallel()

	var past storeWithAPast
	synctest.Test(t, func(t *testing.T) { past = newStoreWithAPast(t) })

	for name, run := range operations {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			lied := 0
			for sort, lie := range past.lies() {
				for nth := 0; past.survives(t, fmt.Sprint(sort, "/", nth), run, &liar{lie: lie, truths: nth}); nth++ {
					lied++
				}
			}

			t.Logf("%d runs had a wrong answer", lied)
			if lied == 0 {
				t.Fail()
			}
		})
	}
}

// storeWithAPast has the pending key "k", with an index, further segments and a tail. Its head has been removed once, and
// it has been deleted again in this life. The key "e" is deleted.
type storeWithAPast struct {
	objects map[string][]byte
	ids     []string                     // of the rows of "k"
	earlier map[string]map[string][]byte // the objects at some moments
}

func newStoreWithAPast(t *testing.T) storeWithAPast {
	ctx, bucket := t.Context(), newInstantFake()
	engine := kindOn(bucket.Do, everyWrite)
	earlier := map[string]map[string][]byte{}

	writeAndDelete := func(key, prefix string) {
		writePending(t, engine, key, prefix, 2)
		assert.Must(t, engine.Delete(ctx, key, fenceOf(t, engine, key)))
	}

	writePending(t, engine, "k", "first", 2)
	earlier["a record of an earlier life"] = bucket.Objects()
	writeAndDelete("k", "second")
	earlier["the empty head of an earlier life"] = bucket.Objects()

	time.Sleep(2 * time.Hour)
	assert.Equal(t, clean(t, bucket), 1)

	writeAndDelete("k", "third")
	earlier["the empty head of this life"] = bucket.Objects()
	ids := writePending(t, engine, "k", "early", 3)
	earlier["an old content"] = bucket.Objects()

	ids = append(ids, writePending(t, engine, "k", "late", writesForAnIndex-3)...)
	assert.Must(t, engine.RemoveRows(ctx, "k", fenceOf(t, engine, "k"), ids[:1]))
	writeAndDelete("e", "gone")

	earlier["the content before the operation"] = bucket.Objects()
	return storeWithAPast{bucket.Objects(), ids[1:], earlier}
}

var pendingRecord = durable.StoredRecord{Body: []byte("{}"), Behind: true}

// writePending makes a key pending, and gives it two rows in each of some writes. The body of a row is its ID's number.
func writePending(t *testing.T, engine durable.Engine, key, prefix string, writes int) (ids []string) {
	assert.Value(engine.Commit(t.Context(), key, fenceOf(t, engine, key), pendingRecord))

	for range writes {
		rows := twoRows(prefix, len(ids))
		assert.Must(t, engine.Put(t.Context(), key, rows))
		ids = append(ids, rows[0].ID, rows[1].ID)
	}
	return ids
}

func twoRows(prefix string, first int) []durable.StoredRow {
	return []durable.StoredRow{
		{ID: idOf(prefix, first), Body: fmt.Append(nil, first)},
		{ID: idOf(prefix, first+1), Body: fmt.Append(nil, first+1)},
	}
}

// lie returns a wrong answer to r, or nil if it has none. It may change truth only if it returns that.
type lie func(r *http.Request, truth *http.Response) *http.Response

func (s storeWithAPast) lies() map[string]lie {
	lies := map[string]lie{
		"a false 404":                        falseAbsence,
		"an empty listing":                   wrongListing(func([][]byte) [][]byte { return nil }),
		"a listing without its first entry":  wrongListing(func(entries [][]byte) [][]byte { return entries[min(1, len(entries)):] }),
		"a listing without its last entry":   wrongListing(func(entries [][]byte) [][]byte { return entries[:max(0, len(entries)-1)] }),
		"a listing that repeats its entries": wrongListing(func(entries [][]byte) [][]byte { return slices.Repeat(entries, 2) }),
	}
	for moment, objects := range s.earlier {
		lies[moment] = staleRead(objects)
	}
	return lies
}

func falseAbsence(r *http.Request, truth *http.Response) *http.Response {
	if !readsObject(r) || truth.StatusCode == http.StatusNotFound {
		return nil
	}
	return fakebucket.Refusal(http.StatusNotFound, "NoSuchKey")
}

// staleRead answers with an object of earlier, which it calls old enough for Clean to remove.
func staleRead(earlier map[string][]byte) lie {
	return func(r *http.Request, truth *http.Response) *http.Response {
		content, existed := earlier[fakebucket.NameOf(r)]
		if !readsObject(r) || !existed {
			return nil
		}

		etag := fmt.Sprintf(`"%x"`, md5.Sum(content))
		truth.Header.Set("ETag", etag)
		truth.Header.Set("Last-Modified", time.Now().Add(-9*time.Hour).UTC().Format(http.TimeFormat))

		truth.StatusCode = http.StatusOK
		if r.Header.Get("If-None-Match") == etag {
			truth.StatusCode, content = http.StatusNotModified, nil
		}
		rewrite(truth, func([]byte) []byte { return content })
		return truth
	}
}

var listedEntry = regexp.MustCompile(`<Contents>.*?</Contents>|<CommonPrefixes>.*?</CommonPrefixes>`)

func wrongListing(change func(entries [][]byte) [][]byte) lie {
	const end = "</ListBucketResult>"

	return func(r *http.Request, truth *http.Response) *http.Response {
		if !isListing(r) {
			return nil
		}

		rewrite(truth, func(page []byte) []byte {
			entries := change(listedEntry.FindAll(page, -1))
			start := bytes.TrimSuffix(listedEntry.ReplaceAll(page, nil), []byte(end))
			return slices.Concat(start, bytes.Join(entries, nil), []byte(end))
		})
		return truth
	}
}

// liar tells its lie once, after it has passed over so many chances.
type liar struct {
	lie lie

	mu     sync.Mutex
	truths int // guarded by mu; negative once it has lied
}

// answer may call ask twice for a read, because a lie can spoil the first reply.
func (l *liar) answer(r *http.Request, ask func() *http.Response) *http.Response {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.truths >= 0 && r.Method == http.MethodGet {
		if wrong := l.lie(r, ask()); wrong != nil {
			l.truths--
			if l.truths < 0 {
				return wrong
			}
		}
	}
	return ask()
}

// scene is one run of an operation.
type scene struct {
	db     *s3.DB         // It gets the wrong answer.
	honest durable.Engine // another process
	fence  backends.Fence // of "k"

	// The operation may set these two, which then apply once.
	losesReply    bool   // of the next write of a head
	beforeListing func() // the next one

	// The operation updates what must hold afterwards.
	ids       []string
	isSettled bool
}

var operations = map[string]func(*testing.T, *scene){
	"Clean": func(t *testing.T, s *scene) { _, _ = s.db.Clean(t.Context()) },
	"Lag":   func(t *testing.T, s *scene) { _, _ = s.db.Kind("test").Lag(t.Context()) },

	"RemoveRows": func(t *testing.T, s *scene) {
		_ = s.db.Kind("test").RemoveRows(t.Context(), "k", s.fence, s.ids[:2])
		s.ids = s.ids[2:]
	},
	"Expire": func(t *testing.T, s *scene) {
		_, _ = expireBelow(t.Context(), s.db.Kind("test"), 3)
		s.ids = s.ids[2:]
	},
	"a write whose reply is lost": func(t *testing.T, s *scene) {
		s.losesReply = true
		if s.db.Kind("test").Put(t.Context(), "k", twoRows("new", 0)) == nil {
			s.ids = append(s.ids, idOf("new", 0), idOf("new", 1))
		}
	},
	"a settlement and a commit": func(t *testing.T, s *scene) {
		engine := s.db.Kind("test")
		s.losesReply = true
		_ = engine.Settle(t.Context(), "k", s.fence, []byte("{}"), twoRows("new", 0))

		read, _ := engine.Read(t.Context(), "k")
		_, err := engine.Commit(t.Context(), "k", read.Fence, pendingRecord)
		s.isSettled = err != nil
		_, _ = engine.Lag(t.Context())
	},
	"a deletion beside a new record": func(t *testing.T, s *scene) {
		s.beforeListing = func() { s.ids = writePending(t, s.honest, "k", "again", 3) }
		_ = s.db.Kind("test").Delete(t.Context(), "k", s.fence)
	},
}

// survives runs an operation beside l, and checks the key afterwards. It reports whether l has lied.
func (s storeWithAPast) survives(t *testing.T, name string, run func(*testing.T, *scene), l *liar) bool {
	synctest.Test(t, func(t *testing.T) {
		defer func() {
			if t.Failed() {
				t.Log("the wrong answer was", name)
			}
		}()

		bucket := newInstantFake()
		bucket.Restore(s.objects)
		time.Sleep(2 * time.Hour)

		scene := &scene{honest: kindOn(bucket.Do, everyWrite), ids: slices.Clone(s.ids)}
		scene.fence = fenceOf(t, scene.honest, "k")
		scene.db = process(scene.server(bucket, l), everyWrite)
		run(t, scene)

		fresh := kindOn(bucket.Do, everyWrite)
		present, err := fresh.Present(t.Context(), "k", scene.ids)
		assert.Must(t, err)
		assert.EqualSlices(t, present, scene.ids)
		assert.NoError(t, assert.Err(fresh.Rows(t.Context(), "k")))

		assert.Equal(t, fenceOf(t, fresh, "k") != 0, true)
		if !scene.isSettled {
			assert.Equal(t, assert.Value(fresh.Lag(t.Context())).Pending, 1)
		}
	})
	return l.truths < 0
}

func (s *scene) server(bucket *fakebucket.Bucket, l *liar) fakebucket.Func {
	return func(r *http.Request) (*http.Response, error) {
		if isListing(r) && s.beforeListing != nil {
			s.beforeListing()
			s.beforeListing = nil
		}

		reply := l.answer(r, func() *http.Response { return assert.Value(bucket.Do(r)) })
		if writesHead(r) && s.losesReply {
			s.losesReply = false
			return nil, errReset
		}
		return reply, nil
	}
}
