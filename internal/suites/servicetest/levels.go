package servicetest

import (
	"context"
	"fmt"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/memengine"
	horizon "github.com/goferry/goferry/internal/service/retention"
)

func init() { cases["RetentionByAge: a shop levels off"] = shopLevelsOff }

// shopLevelsOff places orders for ten periods. Each reserves stock at once, and ships it by a timer; the
// two replies finish it. The first also has a timer that comes after its removal, unless the store is
// slow. The margins of the horizon are shortened, so that they are together about as long as a period.
func shopLevelsOff(s scene) {
	const perPeriod, shipped = 6, 1 + 10 + 100
	period, names := time.Second, []string{"orders", "stock", envelope.TimersOf("orders"), horizon.Namespace}
	if s.store.Virtual { // Memory has no Kind.
		db := namespaces{erase.StartsOf("orders"): durable.LogsOnly(memengine.New())}
		for _, name := range names {
			db[name] = durable.LogsOnly(memengine.New())
		}
		s.db, period = &db, 2*time.Minute
	}
	ctx := context.WithValue(s.Context(), horizon.HurryKey{}, int(90*time.Minute/period))
	type send = goferry.Send[int, int]
	placed, stock := sums("orders"), sums("stock")
	placed.Retention = goferry.Retention{Entries: period, IDs: period}
	stock.Retention, placed.Finished = placed.Retention, func(sum int) bool { return sum%1000 == shipped }
	placed.Views = append(placed.Views, goferry.Route("ship", "stock", func(e goferry.Entry[int]) []send {
		if e.ID != "order" {
			return nil
		}
		return []send{{To: "item", Command: 1, IfAccepted: []int{10}}, {To: "item", Command: 1, At: e.Time.Add(period / 10), IfAccepted: []int{100}}}
	}), goferry.Route("remind", "orders", func(e goferry.Entry[int]) []send {
		if e.ID != "order" || e.Key != "0" {
			return nil
		}
		return []send{{To: e.Key, Command: -1, At: e.Time.Add(6 * period), IfRejected: []int{1000}}}
	}))
	items, service := openIn(ctx, s, stock), openIn(ctx, s, placed)
	rowsAtMost := func(limit int, names ...string) {
		s.await(fmt.Sprint("at most ", limit, " rows in ", names), func() bool {
			time.Sleep(100 * time.Millisecond) // Counting takes many calls.
			return s.countRows(names) <= limit
		})
	}
	for n := range 10 * perPeriod {
		_, err := service.Submit(ctx, fmt.Sprint(n), "order", 1)
		assert.Must(s, err)
		if time.Sleep(period / perPeriod); n%perPeriod == 0 {
			rowsAtMost(3*perPeriod*5, "orders", "stock") // An order has five rows.
		}
		if s.store.Virtual && s.countRows(names[2:]) > 2*perPeriod { // Slots are deleted once a minute.
			s.Fatal("the slots or the log of retention grow")
		}
	}
	time.Sleep(2 * period)
	rowsAtMost(0, "orders")
	rowsAtMost(1, "stock")
	rowsAtMost(4, horizon.Namespace)
	s.settle(service)
	openIn(ctx, s, placed) // It deletes the delivered slots at once.
	rowsAtMost(0, names[2])
	sum, _, err := items.State(ctx, "item")
	assert.Must(s, err)
	assert.DeepEqual(s, sum, 2*10*perPeriod)
}

// countRows counts the entries and IDs in namespaces whose logs are shorter than a page.
func (s scene) countRows(namespaces []string) (n int) {
	for _, name := range namespaces {
		engine, _ := durable.As[durable.Expirer](s.db.Kind(name))
		keys, _, err := engine.ListLogs(s.Context(), "")
		for i := 0; i < len(keys) && err == nil; i++ {
			var rows []durable.StoredEntry
			rows, err = engine.Identities(s.Context(), keys[i], 0, goferry.End)
			n += len(rows)
		}
		assert.Must(s, err)
	}
	return n
}
