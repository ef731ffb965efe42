package tables_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

func TestATimeoutOfAReadNamesTheLastFailure(t *testing.T) {
	in(t, func(w world) {
		w.start()
		c := w.open()
		w.server.SetFaults(func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Kind: sheetstest.Unavailable} })

		limited, cancel := context.WithTimeout(w.Context(), 5*time.Second)
		defer cancel()
		_, err := c.users.Find(limited, "ann")

		assert.ErrorContains(w, err, "503")
		assert.Equal(w, errors.Is(err, context.DeadlineExceeded), true)
	})
}
