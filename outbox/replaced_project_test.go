package outbox_test

import (
	"context"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

func TestAReplacedProjectIsRefusedIfItWouldMissBatches(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l, _ := newTxLedger(t, outbox.Config{})
		open := func(table outbox.Table[Receipt]) error {
			opened, err := outbox.Open(l.write, table, func(Payment) string { return "k" }, outbox.Options{})
			if err != nil {
				return err
			}
			return opened.Close(t.Context())
		}

		// These have the pipeline's own Project, or wrap it for purposes of their own.
		opening := func(context.Context, string) (Account, error) { return Account{}, nil }
		outbox.StartFrom(l.write, opening).Provide(l.table)
		outbox.NewSweeper(l.write, l.table)
		assert.Must(t, open(l.table))

		empty, _ := newEmptyTxLedger(t, outbox.Config{})
		outboxtest.PlayOneBatch(t, empty.table)

		project := l.write.Project
		l.write.Project = func(
			table outbox.Table[Receipt], ctx context.Context, key string, record outbox.Record[Account, Receipt],
		) (map[string]error, error) {
			return project(table, ctx, key, record)
		}

		for _, twoWrites := range []outbox.Table[Receipt]{struct{ outbox.Table[Receipt] }{l.table}, outbox.InMemory[Receipt]()} {
			l.write.Provide(twoWrites)
			assert.Must(t, open(twoWrites))
		}

		const advice = "Project has been replaced, but this table commits a batch in one write"
		for _, oneWrite := range []outbox.Table[Receipt]{l.table, outbox.OnEngine[Receipt](newStoringEngine())} {
			assert.Panics(t, advice, func() { l.write.Provide(oneWrite) })
			assert.ErrorContains(t, open(oneWrite), advice)
		}
	})
}
