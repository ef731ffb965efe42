package route_test

import (
	"context"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/base/operator"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/relay"
)

// The witness lets a database refuse the write if a failover has lost the sending entry.
func TestTimersAndRejectionsAreCommittedWithAWitnessOfTheirSender(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, namespace string
		prepare         func(pay *outlet) *outlet
	}{
		{"a timer", timers, func(pay *outlet) *outlet {
			pay.send(timer("remind", relay.LeaseTime))
			return pay
		}},
		{"a rejected command", "bank", func(pay *outlet) *outlet {
			pay.send(answered("k", "debit"))
			return pay
		}},
		{"a rejected message", "shop", func(pay *outlet) *outlet {
			shop, logs := pay.from, pay.from.db.logs("shop")
			mail := relay.Messages(shop.submit)
			view := shop.Rejectable(relay.NewCourier(logs, mail).View(), mail)
			assert.Must(shop.db, view.Register(logs, shop.db.Context()))

			row := shop.newRow()
			row.Entry.Messages = []envelope.Message{{To: "k", Command: envelope.Value{Data: `"credit"`}}}
			shop.commit(row)
			return &outlet{from: shop, view: view}
		}},
	}
	for _, test := range tests {
		runCase(t, test.name, func(db *database) {
			db.started("bank")
			_, pay := db.shopWithTimers()
			sending := test.prepare(pay)
			sending.request(operator.Reject(reason))

			var fences []uint64
			db.on(test.namespace, "commit", func(c call) error {
				for _, witness := range hint.Of(c.ctx).Witnesses {
					fences = append(fences, witness.Fence())
				}
				return nil
			})
			store, _ := db.open("shop")
			sweeper := relay.New(store, sending.view).Sweeper
			db.service("relay").start(func(ctx context.Context) { _ = sweeper.Run(ctx) })

			assert.EqualSlices(db, fences, []uint64{uint64(db.read("shop", sender).Fence)})
		})
	}
}
