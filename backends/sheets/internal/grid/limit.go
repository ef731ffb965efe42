package grid

// A spreadsheet may have one of these numbers of cells, blank ones included. The service has doubled its limit, and no
// read tells which one applies to a file.
const (
	olderCellLimit = 10_000_000
	// MaxCells is the limit that no spreadsheet exceeds.
	MaxCells = 20_000_000
)

// CellLimit returns how many cells a spreadsheet is sure to hold, given how many it has now.
func CellLimit(cells int) int {
	if cells > olderCellLimit {
		return MaxCells
	}
	return olderCellLimit
}
