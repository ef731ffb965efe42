// Package engine is an engine author's test. The install test copies it into a module outside the checkout.
package engine

import (
	"path/filepath"
	"testing"

	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/sqlite"
)

func TestEngine(t *testing.T) {
	db, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "engine.db"), sqlite.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	enginetest.Logs(t, db.Kind, enginetest.Options{})
}
