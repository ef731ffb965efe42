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

func TestContendersOnAnOwnTableDoTheJob(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts PostgreSQL")
	}

	quick := suite.Config{Rounds: 1, Quick: true, Window: load.Window{Measure: 100 * time.Millisecond}}
	workloads := []workload{pooledLoadsAt(0, "", onOwnTable)[1], threeInstances, largeTableLoads[0]}
	results, err := ownTableSuite(workloads).Run(t.Context(), io.Discard, os.TempDir(), quick)
	assert.Must(t, err)
	assert.Equal(t, len(results), len(workloads))
}
