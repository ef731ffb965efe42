package storetest

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
)

// filler returns size bytes of text. Its 32nd byte is in the middle of a character.
func filler(size int) []byte {
	value := bytes.Repeat([]byte("x"), size)
	copy(value, strings.Repeat("€", 20))
	return value
}

func wantBytes(t *testing.T, got, want []byte) {
	t.Helper()
	if !bytes.Equal(got, want) {
		t.Errorf("got %d bytes that differ from the %d stored", len(got), len(want))
	}
}

// RefusalBytes is the size of the refusal with which [RecordAtTheLimit] parks its record.
const RefusalBytes = 300

// RecordAtTheLimit takes a record through its life, with a body, a view and a row of size bytes each.
func RecordAtTheLimit(t *testing.T, e durable.Engine, size int) {
	ctx, value := t.Context(), filler(size)
	fence := func() backends.Fence {
		record, err := e.Read(ctx, "k")
		assert.Must(t, err)
		wantBytes(t, record.Body, value)
		return record.Fence
	}

	assert.Must(t, assert.Err(e.Commit(ctx, "k", 0, durable.StoredRecord{Body: value, Behind: true})))
	assert.Must(t, e.Refuse(ctx, "k", fence(), strings.Repeat("x", RefusalBytes), true))
	lag, err := e.Lag(ctx)
	assert.Must(t, err)
	assert.Equal(t, lag.Parked, 1)

	assert.Must(t, e.Settle(ctx, "k", fence(), value, nil))
	view, err := e.View(ctx, "k")
	assert.Must(t, err)
	wantBytes(t, view, value)

	assert.Must(t, e.Put(ctx, "k", []durable.StoredRow{{ID: "r", Body: value}}))
	rows, err := e.Rows(ctx, "k")
	assert.Must(t, err)
	wantBytes(t, rows[0].Body, value)

	assert.Must(t, e.Delete(ctx, "k", fence()))
}

// LogAtTheLimit takes a log through its life, with three entries and a state of size bytes each. The engine must be a
// [durable.SummaryLister].
func LogAtTheLimit(t *testing.T, engine durable.LogEngine, size int) {
	ctx, e, value := t.Context(), engine.(durable.SummaryLister), filler(size)
	fence := commitLarge(t, e, "k", 3, value, value)
	readAtTheLimit(t, e, value)

	// A new view may make the stored log larger than it was at its commit.
	assert.Must(t, e.Register(ctx, "view"))
	log, err := e.ReadLog(ctx, "k", []string{"1"})
	assert.Must(t, err)
	wantBytes(t, log.State, value)
	wantBytes(t, log.Found[0].Body, value)

	assert.Must(t, assert.Err(e.MoveMark(ctx, "k", log.Marks[0], backends.Move{Shown: 2})))
	lag, err := e.LagOf(ctx, "view")
	assert.Must(t, err)
	assert.Equal(t, lag.Entries, 2)

	_, _, err = e.TrimLog(ctx, "k", 1)
	assert.Must(t, err)
	assert.Must(t, assert.Err(e.ExpireLog(ctx, "k", []durable.StoredEntry{{Pos: 1, ID: "1", Body: []byte("stamp")}})))
	ids, err := e.Identities(ctx, "k", 1, 3)
	assert.Must(t, err)
	wantBytes(t, ids[0].Body, []byte("stamp"))

	assert.Must(t, e.Drop(ctx, "view"))
	assert.Must(t, e.DeleteLog(ctx, "k", fence))
}

// readAtTheLimit reads the first entry of the only log, which has this body, in every way.
func readAtTheLimit(t *testing.T, e durable.SummaryLister, body []byte) {
	page, err := e.Entries(t.Context(), "k", 0, 2)
	assert.Must(t, err)
	wantBytes(t, page[0].Body, body)

	summaries, _, err := e.ListSummaries(t.Context(), "")
	assert.Must(t, err)
	wantBytes(t, summaries[0].FirstBody, body[:32])

	if reader, ok := e.(bundled.PrefixReader); ok {
		page, err := reader.EntryPrefixes(t.Context(), "k", 0, 2)
		assert.Must(t, err)
		assert.Equal(t, len(page), 2)
		wantBytes(t, page[0].Body, body[:32])
	}
}

// commitLarge creates a log of n entries with this body. Unless state is nil, an empty entry with that state follows.
// Each has a commit of its own, because a store may limit their sum.
func commitLarge(t *testing.T, e durable.LogEngine, key string, n int64, body, state []byte) (fence backends.Fence) {
	commit := func(pos int64, body, state []byte) {
		var err error
		fence, _, err = e.CommitLog(t.Context(), key, fence, state, []durable.StoredEntry{{Pos: pos, ID: fmt.Sprint(pos), Body: body}})
		assert.Must(t, err)
	}

	for pos := range n {
		commit(pos, body, []byte{})
	}
	if state != nil {
		commit(n, []byte{}, state)
	}
	return fence
}

// VisitSizes checks the sizes that an engine reports: as a [bundled.Sizer], or else in its summaries.
func VisitSizes(t *testing.T, e durable.LogEngine) {
	const unit = 100_000
	commitLarge(t, e, "k", 2, []byte("small"), nil)
	commitLarge(t, e, "k/state é", 0, nil, filler(2*unit))
	commitLarge(t, e, "entries", 3, filler(unit), nil)

	want := map[string]int64{"k": 0, "k/state é": 2, "entries": 3, "absent": 0}
	sizes := map[string]int64{}
	if sizer, ok := e.(bundled.Sizer); ok {
		var err error
		sizes, err = sizer.VisitSizes(t.Context(), []string{"k", "k/state é", "entries", "absent"})
		assert.Must(t, err)
	} else {
		want["entries"] = 1
		logs, _, err := e.(durable.SummaryLister).ListSummaries(t.Context(), "")
		assert.Must(t, err)
		for _, log := range logs {
			sizes[log.Key] = log.Size
		}
	}

	for key, units := range want {
		if sizes[key]/unit != units {
			t.Errorf("%s: got %d bytes, want about %d", key, sizes[key], units*unit)
		}
	}
}
