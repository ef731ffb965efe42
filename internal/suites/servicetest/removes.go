package servicetest

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	worker "github.com/goferry/goferry/internal/service/retention"
	"github.com/goferry/goferry/internal/store/bundled"
)

// RetentionRemoves checks that retention removes finished keys, and all entries but the last of other keys. It opens a
// service with the given name, which db must not have yet.
func RetentionRemoves(t *testing.T, db goferry.DB, name string) {
	const finished = 1000
	d := goferry.Define(name, func(_, n int) ([]int, error) { return []int{n}, nil }, func(_, n int) int { return n })
	d.Logger = slog.New(slog.DiscardHandler)

	// Short logs expire in shared transactions, and long ones in their own.
	lengths := map[string]int{"short": 2, "long": bundled.ShortLog + 2}
	writer, err := goferry.Open(t.Context(), db, d)
	assert.Must(t, err)
	for key, length := range lengths {
		for id := range length {
			assert.NoError(t, assert.Err(writer.Submit(t.Context(), key, fmt.Sprint(id), 1)))
			assert.NoError(t, assert.Err(writer.Submit(t.Context(), "finished "+key, fmt.Sprint(id), finished)))
		}
	}
	assert.Must(t, writer.Close(t.Context()))

	d.Retention = goferry.Retention{Entries: time.Second, IDs: time.Second}
	d.Finished = func(state int) bool { return state == finished }
	service, err := goferry.Open(context.WithValue(t.Context(), worker.HurryKey{}, 100_000), db, d)
	assert.Must(t, err)
	defer func() { assert.NoError(t, service.Close(t.Context())) }()

	e := db.Kind(name).(durable.Expirer)
	want := map[string]int{"short": 1, "long": 1, "finished short": 0, "finished long": 0}
	for key, entries := range want {
		scene{T: t}.await("the expiry of "+key, func() bool {
			remaining, err := e.Identities(t.Context(), key, 0, 2*bundled.ShortLog)
			return err == nil && len(remaining) == entries
		})
	}

	keys, _, err := e.ListLogs(t.Context(), "")
	assert.NoError(t, err)
	assert.EqualSlices(t, keys, []string{"long", "short"})
}
