package outboxtest

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/rowstore"
	"github.com/goferry/goferry/outbox"
)

// Survey checks an empty engine that is a [rowstore.Surveyor]. An expiry would hide its errors, by reading key by key.
func Survey(t *testing.T, engine durable.Engine) {
	ctx, surveyor := t.Context(), engine.(rowstore.Surveyor)

	long := bytes.Repeat([]byte{0xff}, rowstore.RecordPrefix+1)
	keys := []string{"", `"{é/,`, "emptied", "no rows"}
	for _, key := range keys {
		assert.Value(engine.Commit(ctx, key, 0, durable.StoredRecord{Body: long}))
	}
	assert.Must(t, engine.Put(ctx, keys[0], []durable.StoredRow{{ID: "z", Body: []byte("123")}, {ID: "a", Body: []byte("4")}}))
	assert.Must(t, engine.Put(ctx, keys[1], []durable.StoredRow{{ID: "", Body: []byte("1234")}}))
	assert.Must(t, engine.Put(ctx, "emptied", StoredRows("a")))
	assert.Must(t, engine.RemoveRows(ctx, "emptied", assert.Value(engine.Read(ctx, "emptied")).Fence, []string{"a"}))

	listed, next, err := surveyor.ListKeys(ctx, "")
	assert.Must(t, err)
	assert.Equal(t, next, "")
	assert.EqualSlices(t, slices.Sorted(slices.Values(listed)), keys)

	assert.EqualSlices(t, describeRows(assert.Value(surveyor.OldestRows(ctx, keys, 3))), []string{keys[1] + "||", "|z|123"})

	all := []string{keys[1] + "||", "|a|4", "|z|123"}
	if pager, ok := engine.(rowstore.FirstPager); ok {
		assert.EqualSlices(t, describeRows(assert.Value(pager.FirstPages(ctx, keys, 2, 3))), all)
	}
	if reader, ok := engine.(rowstore.ShortKeyReader); ok {
		assert.EqualSlices(t, describeRows(assert.Value(reader.ShortKeys(ctx, keys, 2, 3))), all)

		long := assert.Value(reader.ShortKeys(ctx, keys[:1], 1, 3))
		assert.Equal(t, len(long), 1)
		assert.Equal(t, len(long[0].Body), 0)
	}

	prefixes := assert.Value(surveyor.RecordPrefixes(ctx, []string{keys[1], "absent"}))
	assert.DeepEqual(t, prefixes, map[string][]byte{keys[1]: long[:rowstore.RecordPrefix]})

	ids := map[string]string{keys[0]: "", keys[1]: "", "emptied": "a"}
	assert.EqualSlices(t, assert.Value(surveyor.KeysWithRow(ctx, ids)), keys[1:2])
}

// describeRows returns the key, the ID and the body of each row as text, sorted.
func describeRows(rows []rowstore.Row) (texts []string) {
	for _, row := range rows {
		texts = append(texts, strings.Join([]string{row.Key, row.ID, string(row.Body)}, "|"))
	}

	slices.Sort(texts)
	return texts
}

// The fixture of [IdleExpiry] has IdleKeys settled records with the body IdleRecord, each with the row "a" whose body is "0".
const (
	IdleKeys   = 2001
	IdleRecord = `{"outbox":[{"id":"a","row":0}],"version":1,"state":0}`
)

// IdleExpiry checks that a run which finds nothing looks at each key once, in at most one round trip per 50 keys. trips
// returns their number so far.
func IdleExpiry(t *testing.T, engine durable.Engine, trips func() int64) {
	before := trips()

	seen := map[string]bool{}
	assert.Value(outbox.OnEngine[int](engine).Expire(t.Context(), func(key string, _ outbox.Entry[int]) bool {
		assert.Equal(t, seen[key], false)
		seen[key] = true
		return false
	}))

	assert.Equal(t, len(seen), IdleKeys)
	if got := trips() - before; got > IdleKeys/50 {
		t.Errorf("%d keys took %d round trips", IdleKeys, got)
	}
}
