// Package scenarios_test simulates the code of fold and projected in small worlds: every history of
// them, random ones, and those that a script or a schedule names.
package scenarios_test

import (
	"flag"
	"testing"

	"github.com/goferry/goferry/sim/internal/gallery"
	"github.com/goferry/goferry/sim/internal/harness"
	"github.com/goferry/goferry/sim/internal/records"
	"github.com/goferry/goferry/sim/internal/store"
)

var full = flag.Bool("sim.full", false, "explore the larger instances as well")

func TestMain(m *testing.M) { harness.Main(m, 20_000) }

func flags(layout records.Layout) records.Scenario {
	return records.Scenario{Name: layout.String() + ", flag", Layout: layout}
}

func watermarks(layout records.Layout) records.Scenario {
	return records.Scenario{Name: layout.String() + ", watermark", Layout: layout, Store: store.Rules{Marker: store.Watermark}}
}

// usual is what goes wrong in most explorations.
const usual = gallery.Usual

var writer, sweeper, variant = gallery.Writer, gallery.Sweeper, gallery.World
