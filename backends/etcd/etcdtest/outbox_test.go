package etcdtest_test

import (
	"testing"

	"github.com/goferry/goferry/internal/outboxtest"
	"github.com/goferry/goferry/outbox"
)

func TestOutbox(t *testing.T) {
	t.Parallel()
	engine := open(t, common.Endpoints()...).Kind("test")
	outboxtest.Simulate(t, 3, outbox.OnEngine[outboxtest.Receipt](engine))
}
