package sqlite_test

import (
	"testing"

	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

func TestReleaseD5a755d6(t *testing.T) {
	t.Parallel()
	outboxtest.ResumeD5a755d6(t, func(t *testing.T) outbox.Table[outboxtest.Receipt] {
		db := open(t, fixture(t, "d5a755d6", ""), sqlite.Config{})
		return outbox.OnEngine[outboxtest.Receipt](db.Kind("accounts"))
	})
}

func TestRelease7337d578(t *testing.T) {
	t.Parallel()
	outboxtest.ResumeD5a755d6(t, func(t *testing.T) outbox.Table[outboxtest.Receipt] {
		db := open(t, fixture(t, "7337d578", ""), sqlite.Config{})
		return outbox.OnEngine[outboxtest.Receipt](db.Kind("accounts"))
	})
}

func TestTheSecondFormatOfAnOutboxOpens(t *testing.T) {
	t.Parallel()
	outboxtest.Format2(t, open(t, newFile(t), sqlite.Config{}).Kind("accounts"))
}
