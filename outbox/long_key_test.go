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
		unstorable := func(state Account, _ Payment) (Account, Receipt, error) {
			return state, Receipt{Payment: Payment{ID: "\xff"}}, nil
		}
		longKey := func(Payment) string { return strings.Repeat("x", 100_000) }
		options := outbox.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}
		write := outbox.New(Payment.Ident, unstorable, outbox.Config{})
		o := assert.Value(outbox.Open(write, outbox.InMemory[Receipt](), longKey, options))

		_, err := o.Submit(t.Context(), Payment{ID: "id"})
		assert.Must(t, o.Close(t.Context()))

		assert.ErrorContains(t, err, "bytes more")
		assert.Contains(t, log.String(), "batch failed")
		assert.Equal(t, len(err.Error())+log.Len() < 2000, true)
	})
}
