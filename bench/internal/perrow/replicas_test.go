package perrow

import (
	"io"
	"os"
	"testing"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/internal/assert"
)

func TestMain(m *testing.M) {
	ServeIfReplica()
	m.Run()
}

// A round fails unless its rows match the entries that its processes have acknowledged.
func TestReplicasDoTheJob(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts PostgreSQL and several processes")
	}

	quick := suite.Config{Rounds: 1, Window: load.Window{Measure: 50 * time.Millisecond}}
	loads := []replicaLoad{{processes: 1, callers: 8, keys: 20}, {processes: 3, callers: 8, keys: 1}, {processes: 3, callers: 64, keys: 20}}
	results, err := replicaSuite("postgres", "PostgreSQL", 0, loads).Run(t.Context(), io.Discard, os.TempDir(), quick)
	assert.Must(t, err)
	assert.Equal(t, len(results), len(loads))
}

func TestReplicasCountLateAndFailedCalls(t *testing.T) {
	t.Parallel()
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	measured := interval{From: at(10), To: at(20)}

	var first, second tally
	first.record(measured, at(1), at(2), nil)
	first.record(measured, at(9), at(11), nil)
	second.record(measured, at(11), at(12), io.EOF)
	second.record(measured, at(19), at(49), nil)
	second.record(measured, at(49), at(99), nil)
	total := sumOf([]tally{first, second})

	for stored, valid := range map[int]bool{3: false, 4: true, 5: true, 6: false} {
		assert.Equal(t, total.check(stored) == nil, valid)
	}

	sample := total.sample(10 * time.Second)
	assert.Equal(t, sample.PerSecond, 0.1)
	assert.Equal(t, sample.P99, 30*time.Second)
	assert.Equal(t, sample.Errors, 1)
}
