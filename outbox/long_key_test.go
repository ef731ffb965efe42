package outbox_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func TestALongKeyIsCutInErrorsAndLogs(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var log strings.Builder
		same := func(text string) string { return text }
		unstorable := func(state int, _ string) (int, string, error) { return state, "\xff", nil }
		options := outbox.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}
		write := outbox.New(func(string) string { return "id" }, unstorable, outbox.Config{})
		o := assert.Value(outbox.Open(write, outbox.InMemory[string](), same, options))

		_, err := o.Submit(t.Context(), strings.Repeat("x", 100_000))
		assert.Must(t, o.Close(t.Context()))

		assert.ErrorContains(t, err, "bytes more")
		assert.Contains(t, log.String(), "batch failed")
		assert.Equal(t, len(err.Error())+log.Len() < 2000, true)
	})
}
