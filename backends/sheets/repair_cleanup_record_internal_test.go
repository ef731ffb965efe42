package sheets

import (
	"testing"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
)

func TestOnlyASmallAndVerifiableCleanupIsRecorded(t *testing.T) {
	t.Parallel()
	const first = 500_000
	tests := []struct {
		rows, step, head int
		recorded         bool
	}{
		{1000, 2, first + 2000, true},
		{1001, 2, first + 3000, false},
		{2000, 1, first + 2000, true},
		{2000, 1, first + 1999, false},
	}
	for _, tt := range tests {
		var rows []queueRow
		for i := range tt.rows {
			rows = append(rows, queueRow{at: first + i*tt.step, code: string(CodeDiscarded)})
		}

		record := newCleanupRecord(fence.State{}, rows, tt.head, rows[:500], rows[500:])
		if size := len(jsonText(record)); (record.Generation == 1) != tt.recorded || size > 17_000 {
			t.Errorf("%+v: got generation %d and %d bytes", tt, record.Generation, size)
		}
	}
}

// Processes of different releases compare their digests.
func TestTheDigestOfAnIndexIsStable(t *testing.T) {
	t.Parallel()
	x := newIndex(0, 0, 2)
	x.extend(2, []queueRow{
		{
			at: 2, task: Task{ID: "task"}, transaction: "tx", index: 1, size: 3, sequence: 7,
			status: StatusFailed, code: "conflict", fingerprint: "print", dependsOn: "before",
		},
		{at: 3, task: Task{ID: "open"}, transaction: "open"},
	})
	if got, want := x.digest(3), "2e159bd70c59d8b16537d10d2864d1c4"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
