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

// A round fails unless its rows and its accounts match the acknowledged entries.
func TestContendersDoTheJob(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts PostgreSQL")
	}

	workloads := append(pooledLoadsAt(0, "", onPostgres)[:2], uncacheable...)
	quick := suite.Config{Rounds: 1, Quick: true, Window: load.Window{Measure: 100 * time.Millisecond}}
	results, err := suiteOf("postgres", "PostgreSQL", startPostgres, workloads...).Run(t.Context(), io.Discard, os.TempDir(), quick)
	assert.Must(t, err)
	assert.Equal(t, len(results), len(workloads))
}
