package main

import (
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

func TestNoArgumentIsIgnored(t *testing.T) {
	inShop(t, func(s shop) {
		s.ResetStats()
		for _, command := range []string{"status", "init", "process", "cleanup", "doctor", "repair", "probe"} {
			s.want(2, command+" takes no arguments", command, "720h")
		}
		s.want(2, "takes no arguments", "fake", "-every", "0", "720h") // That flag keeps it from serving in any case.
		s.want(2, "takes no arguments", "export", "-table", "Items", "items.csv")
		s.want(2, "takes no arguments", "init", "-table", "New", "-columns", "id", "name")
		s.want(2, "which file?", "import", "-table", "Items", "a.csv", "b.csv")
		s.want(2, "which table?", "init", "-key", "sku")
		assert.Equal(s.t, len(s.Stats()), 0)
	})
}

func TestSyncChecksAllNamesFirst(t *testing.T) {
	inShop(t, func(s shop) {
		assert.Must(s.t, s.Edit(s.id, func(e *sheetstest.Editor) { e.Tab("Items").Set(1, 0, "typed") }))
		time.Sleep(time.Minute)

		s.want(1, `there is no table "false"`, "sync", "Items", "-force", "false")
		assert.Equal(s.t, len(s.Rows(s.id, "Items")), 2)
	})
}

func TestCleanupRespectsTheProgramsRetention(t *testing.T) {
	inShop(t, func(s shop) {
		config := sheets.Config{Cleanup: &sheets.CleanupOptions{MinRetention: 720 * time.Hour}}
		q := sheets.Open(assert.Value(s.Service(s.t.Context())), s.id, config)
		defer q.Close(s.t.Context())
		assert.Must(s.t, q.Initialize(s.t.Context()))
		s.wantImport(0, "1 rows written", "id\na\n")

		time.Sleep(700 * time.Hour)
		s.want(0, "removed 0 rows", "cleanup")
		s.want(1, "needs its transactions for 720h", "cleanup", "-retention", "168h")

		time.Sleep(21 * time.Hour)
		s.want(0, "removed 1 rows", "cleanup")
	})
}

func TestInitAdoptsRowsOnlyWithAPolicy(t *testing.T) {
	inShop(t, func(s shop) {
		assert.Must(s.t, s.Edit(s.id, func(e *sheetstest.Editor) {
			tab := e.AddTab("Staff")
			tab.SetRow(0, 0, "id", "name")
			tab.SetRow(1, 0, "a", "Ann")
		}))
		time.Sleep(time.Minute)
		s.want(1, "-edits import", "init", "-table", "Staff", "-columns", "id,name")
		s.want(0, "initialised", "init", "-table", "Staff", "-columns", "id,name", "-edits", "import")

		assert.Must(s.t, s.Edit(s.id, func(e *sheetstest.Editor) { e.Tab("Staff").SetRow(2, 0, "b", "Bob") }))
		time.Sleep(time.Minute)
		s.want(0, "wait for your program", "sync", "-force", "Staff")
		s.want(0, "Staff is up to date", "sync", "-import-edits", "Staff")
		s.want(0, "a,Ann\nb,Bob\n", "export", "-table", "Staff")
	})
}
