// Package scenarios_test simulates the lanes of ferry, with fold and projected behind them: every
// history of small worlds, and random ones.
package scenarios_test

import (
	"testing"
	"time"

	"github.com/goferry/goferry/sim/internal/harness"
)

const ms = time.Millisecond

func TestMain(m *testing.M) { harness.Main(m, 10_000) }
