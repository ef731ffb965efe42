package fullsize

import (
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// Settled reads the record of [Key] until it is no longer pending, and returns it. That leaves sweepers the time to
// finish its view.
func Settled[R any, E error, I any, ID comparable, S, O any](t *testing.T, write projected.ProjectedWrite[R, E, string, I, ID, S, O], env R) S {
	t.Helper()
	const pause, maxReads = 100 * time.Millisecond, 3000

	for reads := 1; ; reads++ {
		record, err := write.Fold.Read(env, t.Context(), Key)
		assert.Must(t, err)

		if !write.Pending(record) {
			return record
		}
		if reads == maxReads {
			t.Fatalf("the record is still pending after %v", maxReads*pause)
		}
		time.Sleep(pause)
	}
}

// WantRows checks that rows, which are by ID, has the row of each line of history, and no other.
func WantRows[Row comparable](t *testing.T, rows map[string]Row, history History, rowOf func(Line) Row) {
	t.Helper()

	if len(rows) != len(history.Lines) {
		t.Errorf("got %d rows, want %d", len(rows), len(history.Lines))
	}
	for _, line := range history.Lines {
		got, found := rows[line.ID]
		if !found || got != rowOf(line) {
			t.Fatalf("input %s: got the row %+v (found: %t), want %+v", line.ID, got, found, rowOf(line))
		}
	}
}
