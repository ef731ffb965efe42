package mongodb_test

import (
	"testing"

	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

func TestReleaseD5a755d6(t *testing.T) {
	t.Parallel()
	outboxtest.ResumeD5a755d6(t, func(t *testing.T) outbox.Table[outboxtest.Receipt] {
		db := restored(t, "testdata/d5a755d6.jsonl")
		return outbox.OnEngine[outboxtest.Receipt](db.Kind("accounts"))
	})
}

func TestRelease7337d578(t *testing.T) {
	t.Parallel()
	outboxtest.ResumeD5a755d6(t, func(t *testing.T) outbox.Table[outboxtest.Receipt] {
		db := restored(t, "testdata/7337d578.jsonl")
		return outbox.OnEngine[outboxtest.Receipt](db.Kind("accounts"))
	})
}
