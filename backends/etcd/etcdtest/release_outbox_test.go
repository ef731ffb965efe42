package etcdtest_test

import (
	"testing"

	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

func TestReleaseD5a755d6(t *testing.T) {
	t.Parallel()
	outboxtest.ResumeD5a755d6(t, func(t *testing.T) outbox.Table[outboxtest.Receipt] {
		db := openWith(t, direct(), fixture(t, "d5a755d6", ""))
		return outbox.OnEngine[outboxtest.Receipt](db.Kind("accounts"))
	})
}
