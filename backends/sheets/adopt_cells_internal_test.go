package sheets

import (
	"testing"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

func TestTimesWithAPointAreToldByTheirDisplay(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		"12.50": true, "9.05.00": true, "kl. 12.50": true, "-36.30": true,
		"12:50": false, "kl. 12:50": false, "1:02.50": false, "12:50 p.m.": false, "12 h 50": false,
	} {
		if got := isPointedTime(grid.Cell{Text: text, Unit: grid.Clock}); got != want {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
}
