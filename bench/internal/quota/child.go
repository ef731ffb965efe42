package quota

import (
	"testing"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/virtual"
)

var runner = virtual.Runner[round]{Variable: "GOFERRY_BENCH_QUOTA_ROUND", Run: round.run}

// ServeIfChild returns at once, unless a section of this package has started this process. Then it prints the sample of a round, and exits.
func ServeIfChild() { runner.ServeIfChild() }

func (r round) runInBubble(t *testing.T) load.Sample { return runner.InBubble(t, r) }
