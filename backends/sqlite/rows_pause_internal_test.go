package sqlite

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// In virtual time, each write takes a second, because it has to wait for the writing connection.
func TestAnExpiryPausesAfterEachWrite(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		e := openEngine(t, filepath.Join(t.TempDir(), "test.db"), Config{})
		writes := map[string]func() error{
			"rows":    func() error { return assert.Err(e.RemoveUnchanged(t.Context(), []rowstore.Row{{Key: "k"}})) },
			"records": func() error { return e.ReplaceBodies(t.Context(), []rowstore.Record{{Key: "k"}}) },
		}

		for name, write := range writes {
			e.writeLock <- struct{}{}
			time.AfterFunc(time.Second, func() { <-e.writeLock })

			began := time.Now()
			assert.Must(t, write())

			took := time.Since(began)
			if took != 2*time.Second {
				t.Errorf("%s: the write and its pause took %v, want 2s", name, took)
			}
		}
	})
}
