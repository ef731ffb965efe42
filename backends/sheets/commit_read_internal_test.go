package sheets

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// rowsText returns what is known of the rows of a table, and why it must not be written.
func (t *table) rowsText() string {
	if t == nil {
		return "look again"
	}
	var all []string
	for _, row := range t.order {
		all = append(all, fmt.Sprint(row.at, ":", row.key, "@", row.version))
	}
	return strings.TrimSpace(strings.Join(all, " ") + " " + t.drift)
}

// TestReadingATable has sheets, and which rows of a table they hold.
func TestReadingATable(t *testing.T) {
	t.Parallel()
	header, failing := []any{"id", "name", "_version"}, sheetstest.Formula("=A0")
	tests := []struct {
		name    string
		rows    [][]any
		want    string
		last    int
		visible string // the same if it is a visible sheet, "" if there is no difference
	}{
		{"rows", [][]any{header, {"a", "A", 1}, {"b", "B", 2}}, "2:a@1 3:b@2", 3, ""},
		{"no rows", [][]any{header}, "", 1, ""},
		{"keys that are numbers", [][]any{header, {7, "A", 1}, {true, "B", 2}}, "2:7@1 3:true@2", 3, ""},
		{"notes", [][]any{header, {"a", "A", 1}, {nil, "note"}, {"b", "B", 2}, {nil, "note"}}, "2:a@1 4:b@2", 4, ""},
		{"a version without a key", [][]any{header, {"a", "A", 1}, {nil, nil, 5}, {nil, "note"}}, "2:a@1", 3, ""},
		{"a key without a version", [][]any{header, {"a", "A", 1}, {"b"}, {nil, "note"}}, "2:a@1 3:b@<nil>", 3, ""},
		{"keys twice", [][]any{header, {"a", "A", 1}, {"b", "B", 1}, {"a", "C", 1}, {"b", "D", 1}}, "2:a@1 3:b@1 4:a@1 5:b@1 rows 2 and 4 have the same key", 5, ""},
		{"a key that is an error", [][]any{header, {"a", "A", 1}, {failing, "B", 1}}, "2:a@1 the key in row 3 is an error", 3, ""},
		{"blank headers", [][]any{{nil, "id", nil, "_version"}, {"x", "a", "y", 1}}, "2:a@1", 2, ""},
		{"no key column", [][]any{{"name", "_version"}, {"A", 1}}, `the header lacks the column "id"`, 1, ""},
		{"no versions", [][]any{{"id", "name"}, {"a", "A"}}, `the header lacks the column "_version"`, 1, "2:a@<nil>"},
		{"a header twice", [][]any{{"name", "_version", "name"}, {"A", 1}}, "the header of column C is there twice", 1, `the header lacks the column "id"`},
		{"the key's header twice", [][]any{{"id", "_version", "id"}, {"A", 1}}, "the header of column C is there twice", 1, ""},
	}
	for _, tt := range tests {
		tab := seen(t, tt.rows...)
		got := newTable(tableRef{keyHeader: "id"}, tab)
		if text := got.rowsText(); text != tt.want || got.last != tt.last {
			t.Errorf("%s: got %s, the last in row %d, want %s in row %d", tt.name, text, got.last, tt.want, tt.last)
		}
		want := tt.visible
		if want == "" {
			want = tt.want
		}
		if text := newTable(tableRef{keyHeader: "id", visible: true}, tab).rowsText(); text != want {
			t.Errorf("%s in a visible sheet: got %s, want %s", tt.name, text, want)
		}
	}
}

// A table that was read for some keys is read again for others, unless it cannot be written anyway.
func TestATableShowsWhatItWasReadFor(t *testing.T) {
	t.Parallel()
	read := &table{keyHeader: "id", keys: []string{"a", "c"}}
	broken := &table{keyHeader: "id", drift: "odd"}
	tests := []struct {
		table *table
		ref   tableRef
		want  bool
	}{
		{read, tableRef{keyHeader: "id"}, true},
		{read, tableRef{keyHeader: "id", keys: []string{"a", "c"}}, true},
		{read, tableRef{keyHeader: "id", keys: []string{"a", "b"}}, false},
		{read, tableRef{keyHeader: "name", keys: []string{"a"}}, false},
		{broken, tableRef{keyHeader: "id", keys: []string{"a"}}, true},
		{broken, tableRef{keyHeader: "name"}, false},
	}
	for _, tt := range tests {
		if got := tt.table.shows(tt.ref); got != tt.want {
			t.Errorf("%+v for %+v: got %v, want %v", tt.table, tt.ref, got, tt.want)
		}
	}
}

// TestAPassReadsWhereItsKeysAre follows what one process reads of a table with the keys a to n. It asks for
// the header, then for whole columns, and after that for the rows that it needs, their neighbours and
// the end, until somebody edits the sheet.
func TestAPassReadsWhereItsKeysAre(t *testing.T) {
	t.Parallel()
	server := sheetstest.New(sheetstest.Options{TB: t})
	id := server.Create("book")
	edit := func(f func(*sheetstest.TabEditor)) {
		t.Helper()
		assert.Must(t, server.Edit(id, func(e *sheetstest.Editor) { f(e.Tab("Sheet1")) }))
	}
	edit(func(tab *sheetstest.TabEditor) {
		tab.SetRow(0, 0, "id", "name", "_version")
		for i, key := range "abcdefghijklmn" {
			tab.SetRow(i+1, 0, string(key), "x", 1)
		}
	})
	const whole = "1:1, 1:1 A1:A11001 C1:C11001"
	steps := []struct {
		name string
		edit func(*sheetstest.TabEditor)
		keys string
		asks string // for each request its ranges
		want string
	}{
		{"the first time", nil, "c", whole, "3:b@1 4:c@1 5:d@1 15:n@1"},
		{"the first row", nil, "a", "1:1 A2:A3 A15:A15 A15:A C2:C3 C15:C15 C15:C", "2:a@1 3:b@1 15:n@1"},
		{"rows near each other", nil, "ag", "1:1 A2:A15 A15:A C2:C15 C15:C", "2:a@1 3:b@1 7:f@1 8:g@1 9:h@1 15:n@1"},
		{"the last row", nil, "n", "1:1 A14:A15 A15:A C14:C15 C15:C", "14:m@1 15:n@1"},
		{"a new row", nil, "z", "1:1 A15:A15 A15:A C15:C15 C15:C", "15:n@1"},
		{"a row below the last one", func(tab *sheetstest.TabEditor) { tab.SetRow(15, 0, "o", "x", 2) }, "o", "1:1 A15:A15 A15:A C15:C15 C15:C, 1:1 A1:A11001 C1:C11001", "15:n@1 16:o@2"},
		{"a row inserted", func(tab *sheetstest.TabEditor) { tab.InsertRows(1, 1) }, "b", "1:1 A2:A4 A16:A16 A16:A C2:C4 C16:C16 C16:C, 1:1 A1:A11001 C1:C11001", "3:a@1 4:b@1 5:c@1 17:o@2"},
		{"another column of versions", func(tab *sheetstest.TabEditor) { tab.SetRow(0, 0, "id", "_version", "v") }, "a", "1:1 A2:A4 A17:A17 A17:A C2:C4 C17:C17 C17:C, 1:1 A1:A11001 B1:B11001", "3:a@x 4:b@x 17:o@x"},
		{"no key column", func(tab *sheetstest.TabEditor) { tab.SetRow(0, 0, "name", "ID", "_version") }, "x", "1:1 A17:A17 A17:A B17:B17 B17:B", `the header lacks the column "id"`},
		{"a key twice", func(tab *sheetstest.TabEditor) {
			tab.SetRow(0, 0, "id", "name", "_version")
			tab.DeleteRows(4, 14)
			tab.SetRow(4, 0, "a", "x", 1)
		}, "a", "1:1 C1:C11001, 1:1 A1:A11001 C1:C11001", "3:a@1 4:b@1 5:a@1 rows 3 and 5 have the same key"},
		{"and not any more", func(tab *sheetstest.TabEditor) { tab.SetRow(4, 0, "c", "x", 1) }, "a", "1:1 A1:A11001 C1:C11001", "3:a@1 4:b@1 5:c@1"},
	}
	st := &state{}
	for _, step := range steps {
		if step.edit != nil {
			edit(step.edit)
		}
		ref := tableRef{name: "T", title: "Sheet1", keyHeader: "id", keys: strings.Split(step.keys, "")}
		st.tables = nil
		var asks []string
		for range 2 {
			ranges := st.ask([]tableRef{ref})
			asks = append(asks, strings.ReplaceAll(strings.Join(ranges, " "), "'Sheet1'!", ""))
			tab := readSheet(t, server, id, ranges...)
			if st.look(&grid.View{Tabs: map[string]*grid.Tab{"Sheet1": tab}}, []tableRef{ref}); st.tables["T"] != nil {
				break
			}
		}
		if got := strings.Join(asks, ", "); got != step.asks {
			t.Errorf("%s: asked for %s, want %s", step.name, got, step.asks)
		}
		if got := st.tables["T"].rowsText(); got != step.want {
			t.Errorf("%s: got %s, want %s", step.name, got, step.want)
		}
	}
}

// The address of a request must not grow too long: for many rows far apart a pass reads whole columns.
func TestManyRowsAreReadAsColumns(t *testing.T) {
	t.Parallel()
	p := &places{title: "S", keyHeader: "id", columns: map[string]int{"id": 0, "_version": 1}, rows: map[string]int{}, keys: make([]string, 1000)}
	var keys []string
	for i := 20; i <= 1000; i += 20 {
		key := fmt.Sprintf("%04d", i)
		p.rows[key], p.keys[i-1] = i, key
		keys = append(keys, key)
	}
	for n, want := range map[int]int{22: 49, 23: 3, 50: 3} { // A range for each row and column, and three more.
		st := &state{places: map[string]*places{"S": p}}
		if got := st.ask([]tableRef{{name: "S", title: "S", keyHeader: "id", keys: keys[:n]}}); len(got) != want {
			t.Errorf("%d rows: got %d ranges, want %d", n, len(got), want)
		}
	}
}

// TestWhenToReadAgain has how long a process waits after each read that it cannot use, and what it says in
// the end.
func TestWhenToReadAgain(t *testing.T) {
	t.Parallel()
	edited := &editedError{7}
	tests := []struct {
		name         string
		seen, rivals int64 // what the process knows of commits
		err          error
		want         string
	}{
		{"an edit", 7, 0, edited, "500ms 1s 2s 0s 500ms 1s 2s 0s"},
		{"no fence", 0, 0, fence.ErrMissing, "500ms 1s 2s fence_broken"},
		{"no access", 7, 0, &grid.Failure{Kind: grid.Denied}, "configuration"},
		{"a full queue", 7, 0, &Error{Code: CodeTooLarge}, "too_large"},
		{"a read from before", 7, 7, errBehind, "250ms 500ms 1s 2s 4s 5s 5s 5s"},
		{"no fence any more", 7, 0, fence.ErrMissing, "250ms 500ms 1s 2s 4s 5s 5s 5s"},
	}
	for _, tt := range tests {
		q := &Queue{seen: tt.seen, rivals: tt.rivals, last: &state{}}
		p := waits{lag: lagging.Start(), doubt: doubting.Start(), move: moving.Start()}
		var got []string
		for range 8 {
			delay, final := q.again(&p, tt.err)
			if final != nil {
				got = append(got, string(final.Code))
				break
			}
			got = append(got, delay.String())
		}
		if text := strings.Join(got, " "); text != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, text, tt.want)
		}
		if counted := q.edited == 2 && q.edit == 7 && q.last == nil; counted != errors.Is(tt.err, edited) {
			t.Errorf("%s: counted as an edit: got %v", tt.name, counted)
		}
	}
	for rivals, want := range map[int64]Code{7: CodeFenceRewound, 8: CodeFenceBroken} {
		synctest.Test(t, func(t *testing.T) {
			q, begun := &Queue{seen: 7, rivals: rivals}, time.Now()
			err := q.settled(t.Context(), func(context.Context) error { return errBehind })
			if took := time.Since(begun); errorOf(err).Code != want || took < 55*time.Second || took > 65*time.Second {
				t.Errorf("got %v after %v, want %s after about a minute", err, took, want)
			}
			reads := 0
			err = q.settled(t.Context(), func(context.Context) error {
				if reads++; reads < 20 {
					return errMoved
				}
				return nil
			})
			if err != nil || reads != 20 {
				t.Errorf("other writers came first 19 times: got %v after %d reads", err, reads)
			}
		})
	}
}

// A process goes on from the newest state that it has seen, whichever read ends first.
func TestTheNewestStateIsKept(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		state := func(number int64, tables map[string]*table) *state {
			return &state{fence: fence.State{Number: number}, receivedAt: time.Now(), sent: number, tables: tables}
		}
		q := &Queue{met: map[string]time.Time{}}
		seven := state(7, map[string]*table{"T": {}})
		q.keep(seven)
		if q.keep(state(6, nil)); q.last != seven || q.seen != 7 {
			t.Error("an older state took its place")
		}
		again := state(7, nil)
		if q.keep(again); q.last != again || again.tables["T"] == nil {
			t.Error("the same commit, read again: its tables are forgotten")
		}
		time.Sleep(freshFor)
		late := state(7, nil)
		if q.keep(late); q.last != late || late.tables != nil {
			t.Error("tables that were read long ago are still in use")
		}
		if q.outdate(state(6, nil)); q.last != late {
			t.Error("outdated by an older state")
		}
		if q.outdate(late); q.last == late || !q.last.receivedAt.IsZero() || q.last.sent != 0 || late.sent == 0 {
			t.Errorf("still fresh: %+v", q.last)
		}
		if err := q.trust(fence.State{Number: 8}, false); err == nil || q.trust(fence.State{Number: 8}, true) != nil {
			t.Errorf("got %v, want an error for rows that were edited, and no other", err)
		}
		q.noteEdit(8)
		q.noteEdit(0)
		if err := q.trust(fence.State{Number: 8}, false); err != nil || q.edited != 2 || q.last != nil {
			t.Errorf("got %v, want the edit to be counted and taken as it is", err)
		}
	})
}

// The index knows each task by the row that counts, and forgets nothing but notes.
func TestWhatTheIndexKnows(t *testing.T) {
	t.Parallel()
	row := func(id, tx string, at int, status Status) queueRow {
		return queueRow{at: at, transaction: tx, task: Task{ID: id}, status: status, sequence: int64(at), index: -at}
	}
	tests := []struct {
		name string
		rows []queueRow
		want int // the row of x
	}{
		{"two rows", []queueRow{row("x", "a", 2, StatusPending), row("x", "a", 3, StatusPending)}, 2},
		{"the second is done", []queueRow{row("x", "a", 2, StatusFailed), row("x", "a", 3, StatusDone)}, 3},
		{"the first is done", []queueRow{row("x", "a", 2, StatusDone), row("x", "a", 3, StatusPending)}, 2},
		{"both are done", []queueRow{row("x", "a", 2, StatusDone), row("x", "b", 3, StatusDone)}, 2},
	}
	for _, tt := range tests {
		x := newIndex(5, 0, 2)
		x.learn(5, 2, tt.rows)
		if fact, ok := x.task("x"); !ok || fact.at != tt.want {
			t.Errorf("%s: got row %d, want %d", tt.name, fact.at, tt.want)
		}
	}
	x := newIndex(5, 0, 4)
	x.learn(5, 4, []queueRow{row("x", "a", 4, StatusPending), row("y", "a", 5, StatusPending), row("", "a", 6, StatusPending), row("note", "", 7, "")})
	x.learn(4, 4, []queueRow{row("x", "a", 4, StatusFailed)}) // From an older read.
	if fact, _ := x.task("x"); fact.status != StatusPending || x.missing() != 4 || x.lastSequence() != 7 || x.quarantined() != 1 {
		t.Errorf("got %+v, from row %d, the last sequence %d, and %d notes", fact, x.missing(), x.lastSequence(), x.quarantined())
	}
	if facts := x.transaction("a"); len(facts) != 2 || facts[0].at != 5 {
		t.Errorf("got %+v, want y and x, in their order", facts)
	}
	x.learn(6, 8, nil) // The note is above.
	x.extend(2, []queueRow{row("z", "b", 2, StatusDone)})
	if fact, _ := x.task("z"); fact.at != 2 || x.missing() != 2 || x.quarantined() != 1 {
		t.Errorf("got %+v, from row %d, and %d notes", fact, x.missing(), x.quarantined())
	}
	if x.learn(6, 7, nil); x.quarantined() != 0 {
		t.Error("a note that is gone is still counted")
	}
	if !x.any(func(f taskFact) bool { return f.at == 2 }) || x.any(func(f taskFact) bool { return f.at == 3 }) {
		t.Error("any does not look at all tasks")
	}
}

// A verdict that this process does not know is pending, but a transaction that the queue does not hold has
// none.
func TestVerdictsAtHand(t *testing.T) {
	t.Parallel()
	rows := slices.Concat(queued("a", 1, is(StatusDone)), queued("b", 2))
	whole, part := stateOf(rows...), stateOf(rows...)
	part.index.from = 3
	tests := []struct {
		name string
		last *state
		id   string
		want string
	}{
		{"nothing is known", nil, "a", "pending"}, {"done", whole, "a", "done"}, {"open", whole, "b", "pending"},
		{"not there", whole, "c", ""}, {"perhaps above what is known", part, "c", "pending"},
	}
	for _, tt := range tests {
		if got := (&Queue{last: tt.last}).known(tt.id); got.String() != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

// TestOpen has the defaults, and the mistakes that are named at once.
func TestOpen(t *testing.T) {
	t.Parallel()
	service, err := sheetstest.New(sheetstest.Options{TB: t}).Service(t.Context())
	assert.Must(t, err)
	if c := Open(service, "x", Config{}).config; c.MaxAttempts != 3 || c.Lease != 5*time.Minute {
		t.Errorf("got %+v, want 3 attempts and 5 minutes", c)
	}
	if c := Open(service, "x", Config{MaxAttempts: 1, Lease: 1}).config; c.MaxAttempts != 1 || c.Lease != 1 {
		t.Errorf("got %+v, want what was given", c)
	}
	for want, open := range map[string]func(){
		"sheets: Open: service is nil":           func() { Open(nil, "x", Config{}) },
		"sheets: Config.MaxAttempts is negative": func() { Open(service, "x", Config{MaxAttempts: -1}) },
		"sheets: Config.Lease is negative":       func() { Open(service, "x", Config{Lease: -1}) },
	} {
		assert.Equal[any](t, assert.Recovered(open), want)
	}
}
