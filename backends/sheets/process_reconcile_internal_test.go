package sheets

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

// TestReconcileTable has a line for each chain of tasks, and a column for each state in which the
// row of the table may be found. A, B and C are the row at versions 1, 2 and 3. X is at version 1
// and D at version 2, with other fields. Y is at another version. N means not applied, + applied,
// and ? that it cannot be told.
func TestReconcileTable(t *testing.T) {
	t.Parallel()
	states := map[string]Row{
		"A": {"id": "k", "name": "a", "_version": 1.0},
		"B": {"id": "k", "name": "b", "_version": 2.0},
		"C": {"id": "k", "name": "c", "_version": 3.0},
		"X": {"id": "k", "name": "x", "_version": 1.0},
		"D": {"id": "k", "name": "d", "_version": 2.0},
		"Y": {"id": "k", "name": "y", "_version": 9.0},
	}
	columns := strings.Fields("absent A B C X D Y")
	tests := []struct{ chain, want string }{
		{"+A", "N + ? ? ? ? ?"},
		{"AB", "? N + ? N ? ?"},
		{"-A", "? N ? ? ? ? ?"},
		{"+A AB", "N ? + ? ? ? ?"},
		{"+A -A", "? ? ? ? ? ? ?"},
		{"+A AB -B", "? ? ? ? ? ? ?"},
		{"AB BC", "? N ? + N ? ?"},
		{"AB -B", "? N ? ? N ? ?"},
		{"-A +A", "? N ? ? ? ? ?"},
		{"-A +B", "? N + ? ? ? ?"},
		{"-B +A AB", "? ? N ? ? ? ?"},
	}
	names := map[effect]string{notApplied: "N", applied: "+", ambiguous: "?"}
	for _, tt := range tests {
		tx := Transaction{ID: "tx"}
		for i, step := range strings.Fields(tt.chain) {
			id := string(rune('a' + i))
			row := states[step[1:2]]
			switch version, _ := row["_version"].(float64); step[0] {
			case '+':
				tx.Tasks = append(tx.Tasks, Insert(id, "S", "id", row))
			case '-':
				tx.Tasks = append(tx.Tasks, Delete(id, "S", "id", version, row))
			default:
				tx.Tasks = append(tx.Tasks, Update(id, "S", "id", version-1, row))
			}
		}
		for i, want := range strings.Fields(tt.want) {
			row, present := states[columns[i]]
			got := names[reconcileChain(rowsOf(tx, 2, 1, StatusProcessing), row, present)]
			if got != want {
				t.Errorf("%s seen as %s: got %s, want %s", tt.chain, columns[i], got, want)
			}
		}
	}
}

// Law AtomicTransactions: a transaction counts as applied, or as not applied, only if that holds for all
// of its rows.
func TestReconcileGroups(t *testing.T) {
	t.Parallel()
	tx := Transaction{ID: "tx", Tasks: []Task{
		Insert("a", "S", "id", Row{"id": "k1", "_version": 1}),
		Insert("b", "T", "id", Row{"id": "k2", "_version": 1}),
	}}
	row := Row{"_version": 1.0}
	tests := []struct {
		name           string
		first, second  bool // present
		status0, last1 Status
		want           effect
	}{
		{"none", false, false, StatusProcessing, StatusProcessing, notApplied},
		{"all", true, true, StatusProcessing, StatusProcessing, applied},
		{"half", true, false, StatusProcessing, StatusProcessing, ambiguous},
		{"one marked done, other not applied", true, false, StatusDone, StatusProcessing, ambiguous},
		{"one marked done, other applied", true, true, StatusDone, StatusProcessing, applied},
		{"one failed", false, false, StatusProcessing, StatusFailed, ambiguous},
	}
	for _, tt := range tests {
		rows := rowsOf(tx, 2, 1, StatusProcessing)
		rows[0].status, rows[1].status = tt.status0, tt.last1
		got := (&group{rows: rows}).reconcile(func(at target) (Row, bool) {
			full := Row{"id": at.key, "_version": row["_version"]}
			return full, at.key == "k1" && tt.first || at.key == "k2" && tt.second
		})
		if got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

// Values are equal if ECMAScript makes the same text of them. A blank cell, null and "" are equal.
func TestReconcileComparesAsECMAScript(t *testing.T) {
	t.Parallel()
	tx := Transaction{ID: "tx", Tasks: []Task{Insert("a", "S", "id", Row{"id": 7, "note": nil, "ok": true, "_version": 1})}}
	rows := rowsOf(tx, 2, 1, StatusProcessing)
	seen := Row{"id": "7", "ok": "true", "_version": "1", "extra": "kept"}
	assert.Equal(t, reconcileChain(rows, seen, true), applied)
	gone := slices.Clone(rows)
	gone[0].payload = redacted
	if got := reconcileChain(gone, seen, true); got != ambiguous {
		t.Errorf("without its payload: got %v, want ambiguous", got)
	}
	seen["note"] = "0"
	assert.Equal(t, reconcileChain(rows, seen, true), ambiguous)
}

// A delete need not know the version of the row that it removes, but the row must be at the expected one.
func TestReconcileADeleteWithoutItsVersion(t *testing.T) {
	t.Parallel()
	rows := rowsOf(Transaction{ID: "tx", Tasks: []Task{Delete("a", "S", "id", 1, Row{"id": "k"})}}, 2, 1, StatusProcessing)
	for version, want := range map[float64]effect{1: notApplied, 2: ambiguous} {
		if got := reconcileChain(rows, Row{"id": "k", "_version": version}, true); got != want {
			t.Errorf("at version %v: got %v, want %v", version, got, want)
		}
	}
}

// The tables cannot prove a delete, or a task whose payload is redacted. Its status does.
func TestADoneTaskCountsAsApplied(t *testing.T) {
	t.Parallel()
	g := groupOf(del("1", "a", 1), put("2", "b"))
	g.rows[0].status, g.rows[0].payload = StatusDone, redacted
	got := g.reconcile(func(at target) (Row, bool) { return Row{"id": "b", "_version": 1.0}, at.key == "b" })
	assert.Equal(t, got, applied)
}

// A fingerprint of the redaction marker would make every replay of the task look like a different task.
func TestARedactedRowGetsNoFingerprint(t *testing.T) {
	t.Parallel()
	g := groupOf(put("1", "a"))
	r := &g.rows[0]
	r.status, r.fingerprint, r.payload, r.task.Payload = StatusFailed, "", redacted, redacted
	if got := g.set(time.Now(), StatusDone, "", "")[0].fingerprint; got != "" || r.tidy() {
		t.Errorf("got the fingerprints %q and %q, want none", got, r.fingerprint)
	}
}
