package sheetstore_test

import (
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/suites/ordertest"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

func TestEngineContract(t *testing.T) {
	for name, test := range map[string]func(*testing.T, book){
		"empty values": func(t *testing.T, b book) { storetest.NoBytes(t, b.engine(t)) },
		"deleted":      func(t *testing.T, b book) { storetest.Deleted(t, rowStore(b.engine(t))) },
		"found":        func(t *testing.T, b book) { storetest.Finds(t, rowStore(b.engine(t)).(storetest.FindingRows)) },
		"outbox": func(t *testing.T, b book) {
			outboxtest.Simulate(t, 1, outbox.OnEngine[outboxtest.Receipt](b.engine(t)))
		},
		"order of a batch": func(t *testing.T, b book) { ordertest.Outboxes(t, b.engine(t)) },
		"second format":    func(t *testing.T, b book) { outboxtest.Format2(t, b.engine(t)) },
		"reused strings": func(t *testing.T, b book) {
			outboxtest.ReusedStrings(t, outbox.OnEngine[outboxtest.Receipt](b.engine(t)))
		},
		"refs": func(t *testing.T, b book) {
			store := outbox.OnEngine[outboxtest.Receipt](b.engine(t))
			outboxtest.Refs{Table: store, Rounds: 5, BadID: strings.Repeat("x", 1000)}.Test(t)
		},
		"write through": func(t *testing.T, b book) { outboxtest.SimulateMixed(t, 1, b.engine(t)) },
		"compared": func(t *testing.T, b book) {
			storetest.Compared(t, viewStore(b.engine(t)), rowStore(newBook(t, sheetstest.Options{}).engine(t)))
		},
	} {
		t.Run(name, func(t *testing.T) { withBook(t, test) })
	}
}

func viewStore(e durable.Engine) storetest.Views { return durable.New[string](e, storetest.Show) }

func rowStore(e durable.Engine) storetest.RowsAtOnce {
	return durable.NewRows[string](e, storetest.Of, storetest.Entry.Ident)
}
