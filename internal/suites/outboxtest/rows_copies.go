package outboxtest

import (
	"bytes"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func (s RowsStore) record(t *testing.T, key string) durable.StoredRecord {
	return assert.Value(s.Engine.Read(t.Context(), key))
}

// dropsCopies checks that a record is rewritten exactly if a row of its last batch is gone, and that readers see no change.
func dropsCopies(t *testing.T, s RowsStore) {
	longID := strings.Repeat("x", 600)
	tests := map[string]struct {
		batches [][]string
		old     int
		dropped bool
	}{
		"all old":         {[][]string{{"a"}}, 1, true},
		"half of a batch": {[][]string{{"a"}, {"b", "c"}}, 2, true},
		"an older batch":  {[][]string{{"a"}, {"b", "c"}}, 1, false},
		"escaped, young":  {[][]string{{`<"é\`}}, 0, false},
		"long ID, old":    {[][]string{{longID}}, 1, true},
		"long ID, young":  {[][]string{{longID}}, 0, false},
	}

	get := func(key string) (body, token string) {
		read, token, err := s.Store.Get(t.Context(), key)
		assert.Must(t, err)
		return string(read), token
	}

	bodies, tokens := map[string]string{}, map[string]string{}
	for key, test := range tests {
		for _, ids := range test.batches {
			s.book(t, key, 1, ids...)
		}
		bodies[key], tokens[key] = get(key)
	}

	old := func(key string, e entry) bool { return e.Row.After.Entries <= tests[key].old }
	assert.Equal(t, assert.Value(s.Other.Expire(t.Context(), old)), 5)

	for key, test := range tests {
		body, token := get(key)
		assert.Equal(t, body, bodies[key])
		if rewritten := token != tokens[key]; rewritten != test.dropped {
			t.Errorf("%s: rewritten is %t", key, rewritten)
		}
		if s.Engine != nil && test.dropped {
			assert.Equal(t, string(s.record(t, key).Body), body)
			assert.Equal(t, s.record(t, key).Behind, false)
		}
	}

	assert.Equal(t, s.book(t, "half of a batch", 1, "c", "d")[0].Row.After, Account{Entries: 4, Cents: 4})
}

// dropsLeftCopies has records whose rows are gone already, as after an interrupted run or one of an earlier release.
func dropsLeftCopies(t *testing.T, s RowsStore) {
	if s.Engine == nil {
		t.Skip("the records cannot be written directly")
	}

	const (
		copied = `{"outbox":[{"id":"a","row":"secret"},{"id":"b","row":{}}],`
		rest   = `"version":7,"state":{"New": 12345678901234567890.0},"window":{"ids":["a"]},"unknown":"<é>"}`
	)
	tests := map[string]struct {
		record  durable.StoredRecord
		dropped bool
	}{
		"no rows":    {durable.StoredRecord{Body: []byte(copied + rest)}, true},
		"one row":    {durable.StoredRecord{Body: []byte(copied + rest)}, true},
		"pending":    {durable.StoredRecord{Body: []byte(copied + rest), Behind: true}, false},
		"parked":     {durable.StoredRecord{Body: []byte(copied + rest), Behind: true}, false},
		"cut off":    {durable.StoredRecord{Body: []byte(copied + rest[:20])}, false},
		"no version": {durable.StoredRecord{Body: []byte(copied + `"state":0}`)}, false},
		"binary":     {durable.StoredRecord{Body: bytes.Repeat([]byte{0xff}, 600)}, false},
	}

	ctx := t.Context()
	for key, test := range tests {
		assert.Value(s.Engine.Commit(ctx, key, 0, test.record))
	}
	assert.Must(t, s.Engine.Refuse(ctx, "parked", s.record(t, "parked").Fence, "no", true))
	assert.Must(t, s.Engine.Put(ctx, "one row", []durable.StoredRow{{ID: "b", Body: []byte("{}")}}))

	assert.Equal(t, assert.Value(s.Store.Expire(ctx, upTo(-1))), 0)

	for key, test := range tests {
		want := string(test.record.Body)
		if test.dropped {
			want = "{" + rest
		}

		got := s.record(t, key)
		if string(got.Body) != want || got.Behind != test.record.Behind {
			t.Errorf("%s: got %q, pending %t", key, got.Body, got.Behind)
		}
	}
}

// sparesNewerRecords changes each record after an expiry has seen the key's row.
func sparesNewerRecords(t *testing.T, s RowsStore) {
	ctx := t.Context()
	cached := outbox.New(Payment.Ident, Book, outbox.Config{CacheBytes: 1 << 20}).Provide(s.Store)
	fold := booking.Fold

	changes := map[string]func(){
		"waiting": func() {
			read := assert.Value(fold.Read(s.Store, ctx, "waiting"))
			next, _, _ := fold.Step(read, Payment{ID: "c"})
			assert.Value(fold.Write(s.Other, ctx, "waiting", read, next))
		},
		"stale cache": func() {},
	}
	entries := map[string]int{"waiting": 4, "stale cache": 3, "deleted": 1}
	if s.Engine != nil {
		changes["deleted"] = func() { s.deleteKey(t, "deleted") }
	}

	for key := range changes {
		assert.Value(cached.Call(ctx, key, []Payment{{ID: "a"}}))
		s.book(t, key, 1, "b")
	}

	assert.Value(s.Other.Expire(ctx, func(key string, e entry) bool {
		if e.ID == "b" {
			changes[key]()
		}
		return true
	}))

	for key := range changes {
		outcomes := assert.Value(cached.Call(ctx, key, []Payment{{ID: "d"}}))
		assert.Equal(t, outcomes[0].Result.Row.After.Entries, entries[key])
	}
	assert.Equal(t, len(assert.Value(s.Store.Rows(ctx, "waiting"))), 2)
}
