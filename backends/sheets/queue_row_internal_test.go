package sheets

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// rowsOf returns the queue rows of a transaction, the first of which is row at of the sheet.
func rowsOf(tx Transaction, at int, sequence int64, status Status) []queueRow {
	var rows []queueRow
	for i := range tx.Tasks {
		r := newQueueRow(tx, i, sequence+int64(i), status, noon)
		r.at = at + i
		rows = append(rows, r)
	}
	return rows
}

// stored returns a row as it is after being written and read.
func stored(r queueRow) queueRow {
	cells := r.values()
	for i, v := range cells {
		if v == "" {
			cells[i] = nil
		}
	}
	back, _ := decodeRow(r.at, cells)
	return back
}

func TestRowsRoundTrip(t *testing.T) {
	t.Parallel()
	tx := good()
	tx.DependsOn = "before"
	for _, r := range rowsOf(tx, 2, 5, StatusPending) {
		r.code, r.message, r.attempts = "claimed", "17", 2
		got := stored(r)
		if got.problem != "" {
			t.Fatalf("problem: %s", got.problem)
		}
		got.raw = nil
		if fmt.Sprint(got.values()) != fmt.Sprint(r.values()) || got.task.Payload != r.task.Payload || !got.created.Equal(noon) {
			t.Errorf("got %+v, want %+v", got, r)
		}
	}
	if len(queueHeader) != len(queueRow{}.values()) {
		t.Error("header and values differ in length")
	}
	if _, ok := decodeRow(2, make([]any, len(queueHeader))); ok {
		t.Error("a blank row is a row")
	}
}

func TestMalformedRows(t *testing.T) {
	t.Parallel()
	const blank, edited = "sheetName, keyHeader or keyValue is blank", "does not match its fingerprint"
	tests := []struct {
		column int
		value  any
		want   string // why the row cannot be applied, "" if it can
	}{
		{0, nil, "taskId is blank"}, {0, "other", edited}, {1, "other", edited},
		{2, 1.5, "transactionIndex is malformed"}, {2, -1.0, "transactionIndex is malformed"}, {2, nil, "transactionIndex is malformed"}, {2, "0", ""},
		{3, "five", "sequence is malformed"}, {3, 0.0, "sequence is malformed"}, {3, 1e300, "sequence is malformed"}, {3, "5", ""},
		{3, 4503599627370495.0, ""}, {3, 4503599627370496.0, "sequence is malformed"}, // Half of what a cell can count.
		{4, "paused", "status is unknown"}, {4, nil, "status is unknown"}, {4, "processing", ""}, {5, "upsert", edited},
		{6, nil, blank}, {7, nil, blank}, {8, nil, blank}, {7, true, edited}, {8, "u2", edited}, {9, 1.0, edited}, {9, "x", "expectedVersion is malformed"},
		{10, nil, edited}, {10, redacted, "payload is redacted"}, {10, "{}", edited},
		{11, -1.0, "attempts is malformed"}, {11, 1.5, "attempts is malformed"}, {11, nil, ""}, {11, "2", ""}, {11, "2.0", "attempts is malformed"},
		{11, 9007199254740991.0, ""}, {11, 9007199254740992.0, "attempts is malformed"}, {11, "9007199254740992", "attempts is malformed"},
		{14, "yesterday", ""}, {15, 45000.0, ""}, {16, nil, ""}, {16, "0000", edited},
		{17, 0.0, "transactionSize is malformed"}, {17, "many", "transactionSize is malformed"}, {17, 1.0, ""}, {17, nil, ""}, {18, nil, ""}, {12, struct{}{}, "lastErrorCode is malformed"},
	}
	for _, tt := range tests {
		cells := rowsOf(good(), 2, 5, StatusPending)[0].values()
		cells[tt.column] = tt.value
		r, _ := decodeRow(2, cells)
		if r.problem != tt.want {
			t.Errorf("%s = %v: got problem %q, want %q", queueHeader[tt.column], tt.value, r.problem, tt.want)
		}
		if r.problem != "" {
			r.status = StatusFailed
			for i, v := range r.values() {
				if !slices.Contains([]int{4, 12, 13, 15}, i) && v != cells[i] {
					t.Errorf("%s = %v: column %s of a malformed row would be changed", queueHeader[tt.column], tt.value, queueHeader[i])
				}
			}
		}
	}
}

// The rows of other kinds of writers have no fingerprint, so that only their parts can be compared.
func TestRowsWithoutAFingerprint(t *testing.T) {
	t.Parallel()
	const version = "expectedVersion does not fit the operation"
	tests := []struct {
		task   int // of an insert, an update and a delete
		column int
		value  any
		want   string
	}{
		{0, 16, nil, ""}, {1, 16, nil, ""}, {2, 16, nil, ""},
		{0, 8, "u2", "keyValue differs from the payload's"}, {0, 9, 1.0, version}, {1, 9, nil, version}, {2, 9, nil, version},
		{1, 9, 3.0, "expectedVersion differs from the payload's"}, {2, 9, 3.0, "expectedVersion differs from the payload's"},
		{0, 10, `{"row":{"id":"u1"}}`, "payload has no version"}, {1, 10, `{"expectedVersion":1,"rowToWrite":{"id":"u2"}}`, "payload has no version"},
		{2, 10, `{"expectedVersion":2,"rowToDelete":{"id":"u3"}}`, ""},
		{0, 10, "{}", "payload does not fit the operation"}, {0, 5, "upsert", "payload does not fit the operation"},
	}
	for _, tt := range tests {
		cells := rowsOf(good(), 2, 5, StatusPending)[tt.task].values()
		cells[16], cells[tt.column] = nil, tt.value
		if r, _ := decodeRow(2, cells); r.problem != tt.want {
			t.Errorf("task %d, %s = %v: got problem %q, want %q", tt.task, queueHeader[tt.column], tt.value, r.problem, tt.want)
		}
	}
}

func TestTerminalRowsAreNotJudged(t *testing.T) {
	t.Parallel()
	r := rowsOf(good(), 2, 5, StatusDone)[0]
	r.payload, r.fingerprint = redacted, "anything"
	if got := stored(r); got.problem != "" {
		t.Errorf("got %q, want no problem", got.problem)
	}
}

func TestGroups(t *testing.T) {
	t.Parallel()
	three := func() []queueRow { return rowsOf(good(), 2, 5, StatusPending) }
	legacy := func() []queueRow {
		rows := three()
		for i := range rows {
			rows[i].size = 0
		}
		return rows
	}
	edited := func(rows []queueRow, i int, edit func(*queueRow)) func() []queueRow {
		return func() []queueRow { edit(&rows[i]); return rows }
	}
	note := func(at int, rows []queueRow) func() []queueRow {
		return func() []queueRow { return append([]queueRow{{at: at, problem: "x"}}, rows...) }
	}
	const apart, beside = "the sequences of a transaction without a size are not contiguous", "a malformed row is beside a transaction without a size"
	tests := []struct {
		name     string
		rows     func() []queueRow
		complete bool
		problem  string
	}{
		{"whole", three, true, ""},
		{"in another order", func() []queueRow { r := three(); slices.Reverse(r); return r }, true, ""},
		{"last row missing", func() []queueRow { return three()[:2] }, false, ""},
		{"first row missing", func() []queueRow { return three()[1:] }, false, ""},
		{"middle row missing", func() []queueRow { r := three(); return slices.Delete(r, 1, 2) }, false, ""},
		{"first index twice", edited(three(), 1, func(r *queueRow) { r.index = 0 }), true, "two rows have the same transactionIndex"},
		{"index twice", edited(three(), 2, func(r *queueRow) { r.index = 1 }), false, "two rows have the same transactionIndex"},
		{"index too large", edited(three(), 2, func(r *queueRow) { r.index = 3 }), false, "transactionIndex is beyond transactionSize"},
		{"index too large for a single task", edited(rowsOf(newTx("a", "a"), 2, 5, StatusPending), 0, func(r *queueRow) { r.index = 1 }), false, "transactionIndex is beyond transactionSize"},
		{"sizes differ", edited(three(), 1, func(r *queueRow) { r.size = 2 }), true, "rows disagree on transactionSize"},
		{"dependencies differ", edited(three(), 1, func(r *queueRow) { r.dependsOn = "x" }), true, "rows disagree on dependsOn"},
		{"a row is malformed", edited(three(), 1, func(r *queueRow) { r.problem = "odd" }), true, "odd"},
		{"a malformed row beside it", note(5, three()), true, ""},
		{"ended, with sizes that differ", func() []queueRow {
			r := rowsOf(good(), 2, 5, StatusDone)
			r[1].size = 2
			return r
		}, true, ""},
		{"legacy", legacy, true, ""},
		{"legacy, first row missing", func() []queueRow { return legacy()[1:] }, false, ""},
		{"legacy, middle row missing", func() []queueRow { r := legacy(); return slices.Delete(r, 1, 2) }, false, ""},
		{"legacy, first sequence apart", edited(legacy(), 0, func(r *queueRow) { r.sequence = 1 }), true, apart},
		{"legacy, last sequence apart", edited(legacy(), 2, func(r *queueRow) { r.sequence = 9 }), true, apart},
		{"legacy, a malformed row above it", note(1, legacy()), true, beside},
		{"legacy, a malformed row below it", note(5, legacy()), true, beside},
		{"legacy, a malformed row further below", note(6, legacy()), true, ""},
	}
	for _, tt := range tests {
		groups, _ := groupRows(tt.rows())
		g := groups[0]
		if g.complete() != tt.complete || g.problem != tt.problem || (g.code == CodeInvalidTask) != (tt.problem != "") {
			t.Errorf("%s: complete %v, problem %q (%s); want %v, %q", tt.name, g.complete(), g.problem, g.code, tt.complete, tt.problem)
		}
	}
}

// Rows of a transaction may differ after an edit. What is said of all of them is safe then.
func TestWhatATransactionSaysOfItsRows(t *testing.T) {
	t.Parallel()
	rows := rowsOf(good(), 4, 5, StatusPending)
	rows[0].at, rows[0].sequence, rows[1].attempts, rows[2].attempts = 9, 8, 2, 1
	rows[0].size, rows[1].updated, rows[2].created = 0, noon.Add(time.Minute), noon.Add(time.Hour)
	g := &group{id: "tx", rows: rows}
	got := fmt.Sprint(g.sequence(), g.attempts(), g.firstRow(), g.want(), g.touched().Sub(noon), g.open(), g.all(StatusPending), " ", g.haveWant())
	assert.Equal(t, got, "6 2 5 3 1h0m0s true true incomplete: 3 of 3 rows")
	rows[1].status = StatusDone
	if !g.open() || g.all(StatusPending) || g.all(StatusDone) {
		t.Error("one row that is done counts for all")
	}
	for i := range rows {
		rows[i].size, rows[i].status = 0, StatusFailed
	}
	if got := g.haveWant(); g.open() || got != "incomplete: 3 rows, but not every transactionIndex from 0 on" {
		t.Errorf("open %v, %s", g.open(), got)
	}
}

// Law OrderAndProgress: transactions are in the order of their sequences, whatever the order of their rows.
func TestGroupsAreInSequence(t *testing.T) {
	t.Parallel()
	one := func(id string, at int, sequence int64) queueRow {
		tx := Transaction{ID: id, Tasks: []Task{Insert(id, "S", "id", Row{"id": id, "_version": 1})}}
		return rowsOf(tx, at, sequence, StatusPending)[0]
	}
	groups, unreadable := groupRows([]queueRow{one("c", 2, 9), one("a", 3, 1), {at: 4, problem: "x"}, one("b", 5, 4)})
	var ids []string
	for _, g := range groups {
		ids = append(ids, g.id)
	}
	assert.Equal(t, strings.Join(ids, ""), "abc")
	assert.EqualSlices(t, unreadable, []int{4})
}

// Law OrderAndProgress: all rows of a transaction have the same number of attempts.
func TestSetCountsOneAttemptForTheGroup(t *testing.T) {
	t.Parallel()
	rows := rowsOf(good(), 2, 5, StatusPending)
	rows[1].attempts = 2
	g := &group{id: "tx", rows: rows}
	for _, r := range g.tried(noon, StatusPending, "", "") {
		assert.Equal(t, r.attempts, 3)
	}
	for _, r := range g.set(noon, StatusDone, "", "") {
		if r.payload != redacted {
			t.Errorf("payload of a done row: got %q, want it redacted", r.payload)
		}
	}
}
