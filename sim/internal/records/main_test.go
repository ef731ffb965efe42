package records_test

import (
	"testing"

	"github.com/goferry/goferry/sim/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m, 0) }
