package postgres_test

import (
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/outboxtest"
)

func TestL175Outbox(t *testing.T) {
	t.Parallel()
	outboxtest.OnEngines(t, 20, newDB(t, nil).Kind)
}

func TestOutboxRejectsIDsThatNoRowCanHave(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	outboxtest.RejectsID(t, db.Kind("nul"), "a\x00b")
	outboxtest.RejectsID(t, db.Kind("long"), strings.Repeat("x", 3000))
}
