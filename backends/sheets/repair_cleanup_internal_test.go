package sheets

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
)

// TestWhatIsCleanedUp has what becomes of transactions after two days, when payloads of failed ones are
// kept for an hour.
func TestWhatIsCleanedUp(t *testing.T) {
	t.Parallel()
	ago := func(d time.Duration) func(*queueRow) { return at(noon.Add(-d)) }
	redactedRow := func(r *queueRow) { r.payload = redacted }
	const day = 24 * time.Hour
	tests := []struct {
		name string
		rows []queueRow
		want string
	}{
		{"done", queued("a", 1, is(StatusDone), redactedRow, ago(day)), ""},
		{"done long ago", queued("a", 1, is(StatusDone), redactedRow, ago(2*day)), "remove a"},
		{"done not quite so long ago", queued("a", 1, is(StatusDone), redactedRow, ago(2*day-1)), ""},
		{"done by another kind of writer", queued("a", 1, is(StatusDone), ago(0)), "redact a1 a2"},
		{"failed", queued("a", 1, is(StatusFailed), ago(time.Hour-1)), ""},
		{"failed an hour ago", queued("a", 1, is(StatusFailed), ago(time.Hour)), "redact a1 a2"},
		{"failed, and redacted before", queued("a", 1, is(StatusFailed), redactedRow, ago(time.Hour)), ""},
		{"failed long ago", queued("a", 1, is(StatusFailed), ago(3*day)), "redact a1 a2"},
		{"discarded long ago", queued("a", 1, is(StatusFailed), ago(3*day), func(r *queueRow) { r.code = string(CodeDiscarded) }), "remove a"},
		{"open", queued("a", 1, ago(9*day)), ""},
		{"half done", slices.Concat(queued("a", 1, is(StatusDone), ago(9*day))[:1], queued("a", 1, ago(9*day))[1:]), ""},
		{"needed by an open one", slices.Concat(queued("a", 1, is(StatusFailed), ago(9*day)), queued("b", 2, dependsOn("a"))), "redact a1 a2"},
		{"needed by one that has ended", slices.Concat(queued("a", 1, is(StatusDone), ago(9*day)), queued("b", 2, is(StatusDone), redactedRow, dependsOn("a"))), "remove a"},
	}
	for _, tt := range tests {
		remove, redact := CleanupOptions{MinRetention: 2 * day, RedactFailedAfter: time.Hour}.choose(tt.rows, noon)
		var got []string
		for _, g := range remove {
			got = append(got, "remove "+g.id)
		}
		for i, r := range redact {
			if r.payload != redacted {
				t.Errorf("%s: %s keeps its payload", tt.name, r.task.ID)
			}
			if i == 0 {
				got = append(got, "redact")
			}
			got = append(got, r.task.ID)
		}
		if text := strings.Join(got, " "); text != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, text, tt.want)
		}
	}
}

// One commit removes as many runs of rows as it can hold, but never a part of a transaction.
func TestHowMuchOneCommitRemoves(t *testing.T) {
	t.Parallel()
	groups := func(n, size, apart int) []*group {
		var all []*group
		row := 2
		for range n {
			g := &group{}
			for range size {
				g.rows = append(g.rows, queueRow{at: row})
				row += apart
			}
			all = append(all, g)
		}
		return all
	}
	tests := []struct {
		name   string
		groups []*group
		rows   int
		more   bool
	}{
		{"nothing", nil, 0, false},
		{"neighbours", groups(maxDeletes+1, 2, 1), 2*maxDeletes + 2, false},
		{"as many as fit", groups(maxDeletes, 1, 2), maxDeletes, false},
		{"one more", groups(maxDeletes+1, 1, 2), maxDeletes, true},
		{"the last one in part", groups(maxDeletes/3+1, 3, 2), maxDeletes / 3 * 3, true},
		{"one that is too large", groups(1, maxDeletes+1, 2), maxDeletes + 1, false},
	}
	for _, tt := range tests {
		if rows, more := deletable(tt.groups); len(rows) != tt.rows || more != tt.more {
			t.Errorf("%s: got %d rows, and more: %v, want %d and %v", tt.name, len(rows), more, tt.rows, tt.more)
		}
	}
}

// Rows are removed from the bottom up, and the fence row then says what is left.
func TestRemoval(t *testing.T) {
	t.Parallel()
	rows := slices.Concat(queued("a", 1, is(StatusDone)), queued("b", 2, is(StatusDone)), queued("d", 4, is(StatusFailed)))
	tests := []struct {
		name string
		head int64
		want string
	}{
		{"below what is open", 10, "head 4, tail 5"},
		{"around what is open", 6, "head 2, tail 5"},
		{"above what is open", 2, "head 2, tail 5"},
	}
	for _, tt := range tests {
		ch := removal(&state{queueID: 7}, slices.Clone(rows), noon)
		if got, want := longhand(ch.requests), "delete rows 8-9 delete rows 2-5"; got != want || !ch.layout {
			t.Errorf("%s: got %s, want %s", tt.name, got, want)
		}
		f := fence.State{Head: tt.head, Tail: 11, RemovedSequence: 3, Counts: [4]int64{2, 0, 5, 3}}
		ch.edit(&f)
		if got := fmt.Sprintf("head %d, tail %d", f.Head, f.Tail); got != tt.want || f.Counts != [4]int64{2, 0, 1, 1} || f.RemovedSequence != 8 || f.RemovedAt != isoTime(noon) {
			t.Errorf("%s: got %s, and %+v, want %s", tt.name, got, f, tt.want)
		}
	}
}

// TestTidy has what Initialize does to a row of another kind of writer.
func TestTidy(t *testing.T) {
	t.Parallel()
	plain := rowsOf(newTx("a", "x"), 2, 1, StatusPending)[0]
	right := plain.fingerprint
	tests := []struct {
		name        string
		status      Status
		fingerprint string
		payload     string
		problem     string
		want        string // the fingerprint
		redacts     bool
		changed     bool
	}{
		{"pending", StatusPending, "", plain.payload, "", right, false, true},
		{"pending, and complete", StatusPending, right, plain.payload, "", right, false, false},
		{"malformed", StatusPending, "", plain.payload, "odd", "", false, false},
		{"done", StatusDone, "", redacted, "", legacyMarker + "x", false, true},
		{"done, with its payload", StatusDone, "", plain.payload, "", right, true, true},
		{"done and complete, with its payload", StatusDone, right, plain.payload, "", right, true, true},
		{"done and malformed, with its payload", StatusDone, "", plain.payload, "odd", "", true, true},
		{"done and complete", StatusDone, right, redacted, "", right, false, false},
		{"failed, without its payload", StatusFailed, "", redacted, "", "", false, false},
		{"failed", StatusFailed, "", plain.payload, "", right, false, true},
	}
	for _, tt := range tests {
		r := plain
		r.status, r.fingerprint, r.payload, r.problem = tt.status, tt.fingerprint, tt.payload, tt.problem
		changed := r.tidy()
		if changed != tt.changed || r.fingerprint != tt.want || tt.redacts && (r.payload != redacted || r.problem != "") || !tt.redacts && r.payload != tt.payload {
			t.Errorf("%s: changed %v, got %q and %s", tt.name, changed, r.fingerprint, r.payload)
		}
	}
	blank := plain
	blank.task.ID, blank.fingerprint = "", ""
	if blank.tidy() || blank.fingerprint != "" {
		t.Error("a row without a task id got a fingerprint")
	}
}
