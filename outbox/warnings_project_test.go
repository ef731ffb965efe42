package outbox_test

import (
	"context"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

func TestAReplacedProjectIsLoggedOnceIfItWouldMissBatches(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		l, _ := newTxLedger(t, outbox.Config{})
		opening := func(context.Context, string) (Account, error) { return Account{}, nil }
		outbox.StartFrom(l.write, opening).Provide(l.table)
		outbox.NewSweeper(l.write, l.table)
		log.wantAfter(t, 0, 0)

		empty, _ := newEmptyTxLedger(t, outbox.Config{})
		outboxtest.PlayOneBatch(t, empty.table)
		log.wantAfter(t, 0, 0)

		project := l.write.Project
		l.write.Project = func(
			table outbox.Table[Receipt], ctx context.Context, key string, record outbox.Record[Account, Receipt],
		) (map[string]error, error) {
			return project(table, ctx, key, record)
		}

		l.write.Provide(struct{ outbox.Table[Receipt] }{l.table})
		l.write.Provide(outbox.InMemory[Receipt]())
		opened := assert.Value(outbox.Open(l.write, l.table, func(Payment) string { return "k" }, outbox.Options{}))
		assert.Must(t, opened.Close(t.Context()))
		log.wantAfter(t, 0, 0)

		l.write.Provide(l.table)
		l.write.Provide(l.table)
		log.wantAfter(t, 0, 1, "Project has been replaced")
	})
}
