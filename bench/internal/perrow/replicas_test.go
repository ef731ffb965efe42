package perrow

import (
	"io"
	"os"
	"testing"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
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
	for _, s := range []suite.Suite{
		replicaSuite("postgres", "PostgreSQL", postgresHost(0), againstTransaction(3, 20)),
		replicaSuite("refusals", "PostgreSQL", checkingHost(0), refusing(10)),
		replicaSuite("typed", "PostgreSQL", checkingHost(0), typedLoad(1, 8, 20)),
		replicaSuite("hot", "PostgreSQL", checkingHost(0), typedLoad(3, 8, 1)),
		replicaSuite("sqlite", "SQLite", sqliteHost, threeAgainstOne),
	} {
		results, err := s.Run(t.Context(), io.Discard, os.TempDir(), quick)
		assert.Must(t, err)
		assert.Equal(t, len(results), 1)
	}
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

	var tables report.Tables
	summarizeReplicas(&tables, suite.Result{Contenders: []string{transaction, sharedKeys}, Samples: map[string][]load.Sample{
		transaction: {{PerSecond: 0.2, P99: 10 * time.Second}},
		sharedKeys:  {total.sample(10 * time.Second)},
	}})
	assert.Contains(t, tables.String(), "0.20 (10000)", "0.50x (3.00x), 1 failed")
}
