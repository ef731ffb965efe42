package otelferry_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/observe/otelferry"
	"github.com/goferry/goferry/outbox"
)

// rowlessTable refuses every row.
type rowlessTable struct{ *outbox.Store[string] }

func (rowlessTable) Insert(_ context.Context, _ string, entries []outbox.Entry[string]) []error {
	return slices.Repeat([]error{errBad}, len(entries))
}

func openOutbox(cfg otelferry.Config, table outbox.Table[string]) (*outbox.Outbox[int, string, string], error) {
	echo := func(n int, input string) (int, string, error) { return n + 1, input, nil }
	options := outbox.Options{Instrument: otelferry.Outbox(cfg), Logger: slog.New(slog.DiscardHandler)}
	return outbox.Open(outbox.New(strings.Clone, echo, outbox.Config{}), table, strings.Clone, options)
}

func TestAnOutboxIsReportedUntilItIsClosed(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := listen()
		o := assert.Value(openOutbox(l.Config, rowlessTable{outbox.InMemory[string]()}))

		later := time.After(90 * time.Second)
		o.SubmitAll(t.Context(), []string{"a", ""})
		<-later

		l.wantInputs(t, 1, 1)
		l.want(t, map[string]string{"goferry.view.lag": "90", "goferry.sweeper.pending": "1", "goferry.queue.size": "0"})

		assert.Must(t, o.Close(t.Context()))
		l.want(t, map[string]string{"goferry.view.lag": "", "goferry.queue.size": ""})
	})
}

func TestATableOfYourOwnHasNoLag(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := listen()
		o := assert.Value(openOutbox(l.Config, struct{ outbox.Table[string] }{outbox.InMemory[string]()}))

		l.want(t, map[string]string{"goferry.view.lag": "", "goferry.queue.size": "0"})
		assert.Must(t, o.Close(t.Context()))
	})
}

func TestARefusedInstrumentFailsTheOpenOfAnOutbox(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"goferry.batch.size", "goferry.queue.size", "goferry.view.pending", "goferry.sweeper.visits"} {
		cfg := otelferry.Config{Meters: provider{meter: refusing{name: name}}}
		assert.ErrorIs(t, assert.Err(openOutbox(cfg, outbox.InMemory[string]())), errBad)
	}
}
