package etcdtest_test

import (
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/suites/ordertest"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

func TestOutbox(t *testing.T) {
	t.Parallel()
	engine := open(t, common.Endpoints()...).Kind("test")
	outboxtest.Simulate(t, 3, outbox.OnEngine[outboxtest.Receipt](engine))
}

func TestRefsGiveTheAnswersOfASerialExecution(t *testing.T) {
	t.Parallel()
	store := outbox.OnEngine[outboxtest.Receipt](open(t, common.Endpoints()...).Kind("test"))
	outboxtest.Refs{Table: store, Rounds: 8, BadID: strings.Repeat("/", 256<<10)}.Test(t)
}

func TestOrderAfterALostReply_WithinABatch(t *testing.T) {
	t.Parallel()
	ordertest.Outboxes(t, open(t, common.Endpoints()...).Kind("test"))
}

func TestTheSecondFormatOfAnOutboxOpens(t *testing.T) {
	t.Parallel()
	outboxtest.Format2(t, open(t, common.Endpoints()...).Kind("test"))
}

func TestOutboxWithReusedStrings(t *testing.T) {
	t.Parallel()
	engine := open(t, common.Endpoints()...).Kind("test")
	outboxtest.ReusedStrings(t, outbox.OnEngine[outboxtest.Receipt](engine))
}

// A slash is escaped to three bytes, so the name of a row reaches half of a request at 256 KiB.
func TestOutboxRejectsIDsThatNoRowCanHave(t *testing.T) {
	t.Parallel()
	engine := open(t, common.Endpoints()...).Kind("test")
	outboxtest.LimitsIDs(t, engine, strings.Repeat("/", 256<<10-100), strings.Repeat("/", 256<<10))
}
