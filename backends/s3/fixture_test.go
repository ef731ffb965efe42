package s3_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/backends/s3/internal/format"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
)

var newFixture = flag.String("fixture", "", "write the fixture of a new format to this file; never replace a released one")

// The key "k" of a fixture has had fixtureRows rows: an index of 256 segments, one of 16, two segments and a tail.
const fixtureRows = 2 * 275

// fixtureRemoved are its rows that are gone: a whole segment, a part of one, and a row of the tail.
var fixtureRemoved = []string{idOf("id", 0), idOf("id", 1), idOf("id", 100), idOf("id", fixtureRows-1)}

var longKey = strings.Repeat("long ", 50)

func TestWriteFixture(t *testing.T) {
	if *newFixture == "" {
		t.Skip("no -fixture")
	}

	ctx, bucket := t.Context(), newInstantFake()
	db := open(t, fakeClient(bucket.Do), s3.Config{}).WithSegmentsOf(everyWrite)
	engine := db.Kind("shop.orders").(outboxtest.ThroughEngine)
	pending := func(key string) {
		assert.Value(engine.Commit(ctx, key, fenceOf(t, engine, key), durable.StoredRecord{Body: []byte("body"), Behind: true}))
	}

	fill(t, engine, "id", fixtureRows/2, 2)
	assert.Must(t, engine.RemoveRows(ctx, "k", fenceOf(t, engine, "k"), fixtureRemoved))

	for _, key := range []string{"", "done/é\xff", "stale", "parked", "deleted", "again", longKey} {
		pending(key)
	}
	assert.Must(t, engine.Settle(ctx, "", fenceOf(t, engine, ""), []byte{}, nil))
	for _, key := range []string{"done/é\xff", "stale", "deleted", "again"} {
		assert.Must(t, engine.Settle(ctx, key, fenceOf(t, engine, key), []byte("view"), outboxtest.StoredRows("a")))
	}
	for _, key := range []string{"deleted", "again"} {
		assert.Must(t, engine.Delete(ctx, key, fenceOf(t, engine, key)))
	}
	pending("stale")
	pending("again")
	assert.Must(t, engine.Refuse(ctx, "parked", fenceOf(t, engine, "parked"), "refusal", true))
	assert.Must(t, engine.Put(ctx, "orphan", outboxtest.StoredRows("o")))

	assert.Must(t, os.WriteFile(*newFixture, assert.Value(json.MarshalIndent(bucket.Objects(), "", "")), 0o644))
}

func restoreFixture(t *testing.T, name string) *fakebucket.Bucket {
	var objects map[string][]byte
	assert.Must(t, json.Unmarshal(assert.Value(os.ReadFile("testdata/"+name+".json")), &objects))

	bucket := newInstantFake()
	bucket.Restore(objects)
	return bucket
}

func describe(t *testing.T, engine durable.Engine, key string) string {
	stored := assert.Value(engine.Read(t.Context(), key))
	view := assert.Value(engine.View(t.Context(), key))

	text := fmt.Sprintf("body=%s rows=%d", stored.Body, len(assert.Value(engine.Rows(t.Context(), key))))
	if view != nil {
		text += " view=" + string(view)
	}
	if stored.Behind {
		text += fmt.Sprintf(" pending refusal=%s parked=%t", stored.Refusal, stored.Parked)
	}
	return text
}

func TestTheFirstFormatOpensWhole(t *testing.T) {
	t.Parallel()
	ctx, bucket := t.Context(), restoreFixture(t, "format1")
	db := open(t, fakeClient(bucket.Do), s3.Config{Existing: true}).WithSegmentsOf(everyWrite)
	engine := db.Kind("shop.orders").(outboxtest.ThroughEngine)
	assert.EqualSlices(t, assert.Value(db.Kinds(ctx)), []string{"shop.orders"})

	const pending = " pending refusal= parked=false"
	records := map[string]string{
		"k":          `body={"version":1,"state":0} rows=546`,
		"":           "body=body rows=0 view=",
		"done/é\xff": "body=body rows=1 view=view",
		"stale":      "body=body rows=1 view=view" + pending,
		"again":      "body=body rows=0" + pending,
		longKey:      "body=body rows=0" + pending,
		"parked":     "body=body rows=0 pending refusal=refusal parked=true",
		"deleted":    "body= rows=0",
		"orphan":     "body= rows=1",
	}
	for key, want := range records {
		assert.Equal(t, describe(t, engine, key), want)
	}

	listings := map[durable.Listing][]string{
		durable.AllKeys:     {"", "again", "done/é\xff", "k", longKey, "parked", "stale"},
		durable.PendingKeys: {"again", longKey, "stale"},
		durable.ParkedKeys:  {"parked"},
	}
	for listing, want := range listings {
		keys, _, err := engine.List(ctx, listing, "")
		assert.Must(t, err)
		assert.EqualSlices(t, slices.Sorted(slices.Values(keys)), want)
	}

	var all []string
	var want []durable.StoredRow
	for n := range fixtureRows {
		all = append(all, idOf("id", n))
		if !slices.Contains(fixtureRemoved, all[n]) {
			want = append(want, durable.StoredRow{ID: all[n], Body: fmt.Append(nil, n)})
		}
	}
	assert.DeepEqual(t, assert.Value(engine.Rows(ctx, "k")), want)
	assert.DeepEqual(t, assert.Value(engine.FindRows(ctx, "k", all)), want)
	assert.Equal(t, assert.Value(db.Clean(ctx)), 0)

	// Its two segments become a part of a new index, and only the removed rows are new.
	fill(t, engine, "new", 16, 1)
	fill(t, engine, "id", 1, fixtureRows)
	assert.Equal(t, len(assert.Value(engine.Rows(ctx, "k"))), fixtureRows+16)
}

// A process of the last release must read what this one writes, during a rolling deployment.
func TestHeadsAreStillWrittenInTheFirstFormat(t *testing.T) {
	t.Parallel()

	heads := 0
	for name, text := range restoreFixture(t, "format1").Objects() {
		if strings.Contains(name, "/heads/") {
			heads++
			h := assert.Value(format.DecodeHead(text))
			assert.Equal(t, bytes.Equal(h.Encode(), text), true)
		}
	}
	assert.Equal(t, heads, 9)
}
