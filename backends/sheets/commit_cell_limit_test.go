package sheets_test

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"

	"google.golang.org/api/option"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// The two limits of cells that a spreadsheet may have.
const olderLimit, newerLimit = 10_000_000, 20_000_000

// withCellLimit runs test on an initialized spreadsheet, with one pending transaction for each of names.
func withCellLimit(t *testing.T, opts sheetstest.Options, names []string, test func(l live)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		opts.TB = t
		w := newWorld(t, opts)
		defer w.close()

		q := w.start()
		for i, name := range names {
			w.enqueue(q, insert(fmt.Sprint("t", i), fmt.Sprint("u", i), name))
		}

		n := &network{next: w.server.Client().Transport}
		service, err := sheetsv4.NewService(t.Context(), option.WithHTTPClient(&http.Client{Transport: n}))
		assert.Must(w, err)
		test(live{w, n, service, t.Logf})
	})
}

// fillTo adds blank sheets until the spreadsheet has exactly so many cells.
func (w world) fillTo(cells int) {
	w.Helper()
	for _, tab := range w.server.Tabs(w.id) {
		cells -= int(tab.GridProperties.RowCount * tab.GridProperties.ColumnCount)
	}

	wide := cells/1000 - 1
	assert.Must(w, w.batch(grid.AddTab(7, "Filler", wide, 1000, false)))
	assert.Must(w, w.batch(grid.AddTab(8, "Rest", cells-wide*1000, 1, false)))
	quiet()
}

func TestTransactionsWaitForRoomAtEitherLimit(t *testing.T) {
	t.Parallel()
	for limit, text := range map[int]string{olderLimit: "10,000,000 cells", newerLimit: "20,000,000 cells"} {
		for _, profile := range []sheetstest.Profile{sheetstest.P1, sheetstest.P2} {
			withCellLimit(t, sheetstest.Options{MaxCells: int64(limit), Profile: profile}, []string{"Ann", "Bob"}, func(l live) {
				l.fillTo(limit)

				_, err := l.process().ProcessTaskQueueBulk(l.Context(), sheets.ProcessOptions{})
				assert.Contains(l, l.wantCode(err, sheets.CodeTooLarge).Detail, text)
				l.wantColumn(colAttempts, "0", "0")
			})
		}
	}
}

func TestARefusedTransactionFailsAloneInALargeSpreadsheet(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name         string
		limit, cells int
	}{
		{"below the older limit", olderLimit, olderLimit - 1000},
		{"at the older limit", newerLimit, olderLimit},
		{"above the older limit", newerLimit, olderLimit + 1},
		{"below the newer limit", newerLimit, newerLimit - 1000},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			withCellLimit(t, sheetstest.Options{MaxCells: int64(tt.limit)}, []string{"unwelcome", "Ann"}, func(l live) {
				l.fillTo(tt.cells)
				l.refusal = refuseWith("The column is typed.", `"unwelcome"`)

				l.processAll(l.open(l.id, sheets.Config{Tables: []sheets.Table{users}, MaxAttempts: 1}))
				l.wantColumn(colStatus, "failed", "done")
			})
		})
	}
}

func TestSizeWarningsFollowTheLimit(t *testing.T) {
	log := captureLog(t)
	tests := []struct {
		cells, percent int // A percentage of 0 means no warning.
		finding        string
	}{
		{olderLimit/2 - 1, 0, ""},
		{olderLimit / 2, 50, ""},
		{8_000_000, 80, ""},
		{8_000_001, 80, "8000001 of 10000000 cells"},
		{olderLimit, 100, "10000000 of 10000000 cells"},
		{olderLimit + 1, 50, ""},
		{16_000_000, 80, ""},
		{16_000_001, 80, "16000001 of 20000000 cells"},
		{newerLimit, 100, "20000000 of 20000000 cells"},
	}

	for _, tt := range tests {
		withCellLimit(t, sheetstest.Options{MaxCells: newerLimit}, nil, func(l live) {
			l.fillTo(tt.cells)
			q := l.process()

			var findings []string
			if tt.finding != "" {
				findings = append(findings, tt.finding+" are in use, blank ones included: delete blank rows and columns, or call Cleanup")
			}
			l.wantFindings(q, findings...)

			log.Reset()
			l.duringRun(q, func() {})
			if tt.percent == 0 {
				assert.Equal(l, l.status(q).Warning+log.String(), "")
				return
			}
			assert.Contains(l, l.status(q).Warning, fmt.Sprintf("is %d%% full", tt.percent))
			assert.Contains(l, log.String(), fmt.Sprintf("percent=%d\n", tt.percent))
		})
	}
}
