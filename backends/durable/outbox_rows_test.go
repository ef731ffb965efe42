package durable_test

import (
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
)

func TestPagesAndExpiryOnAnEngineOfAUser(t *testing.T) {
	t.Parallel()

	for name, test := range outboxtest.RowsTests(100) {
		for variant, engine := range map[string]durable.Engine{"plain": newMaps(), "RowFinder": newUnreadMaps()} {
			t.Run(variant+"/"+name, func(t *testing.T) {
				store := outboxtest.RowsOn(engine)
				store.Fenced = true

				assert.Must(t, store.Store.CreateIndex(t.Context()))
				test(t, store)
			})
		}
	}
}
