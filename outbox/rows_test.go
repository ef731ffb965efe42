package outbox_test

import (
	"testing"

	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

// This also checks law ExpiryOfRows.
func TestPagesOfRows_InMemory(t *testing.T) {
	for name, test := range outboxtest.RowsTests(50) {
		t.Run(name, func(t *testing.T) {
			store := outbox.InMemory[Receipt]()
			test(t, outboxtest.RowsStore{Store: store, Other: store})
		})
	}
}
