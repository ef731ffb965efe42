package programs_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// Sale is an input. No process sets StartTurnover until the first deployment has stopped everywhere.
type Sale struct {
	ID            string
	Cents         int
	StartTurnover bool
}

// Shop is a state that gains the derived field Turnover, and its switch.
type Shop struct {
	Sales       int
	HasTurnover bool `json:",omitzero"`
	Turnover    int  `json:",omitzero"`
}

// sellInFirstDeployment only carries the new fields.
func sellInFirstDeployment(shop Shop, sale Sale) (next Shop, cents int, rejection error) {
	shop.Sales++
	return shop, sale.Cents, nil
}

// sellInSecondDeployment also updates the turnover, once an input has switched that on.
func sellInSecondDeployment(shop Shop, sale Sale) (next Shop, cents int, rejection error) {
	shop.Sales++
	if sale.StartTurnover {
		shop.HasTurnover = true
	}
	if shop.HasTurnover {
		shop.Turnover += sale.Cents
	}
	return shop, sale.Cents, nil
}

func TestDeployingADerivedField(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type OldShop struct{ Sales int }
		shops := newShops(t)

		// 1. The first deployment replaces a build that does not know the fields.
		old := startBuild(shops, func(shop OldShop, sale Sale) (OldShop, int, error) {
			return OldShop{shop.Sales + 1}, sale.Cents, nil
		})
		first := startBuild(shops, sellInFirstDeployment)
		shops.sellTenCents(old, first, old)

		// 2. The second deployment replaces the first. No state claims a turnover that would miss a sale.
		second := startBuild(shops, sellInSecondDeployment)
		shops.sellTenCents(second, first, second, first)
		assert.Equal(t, shops.state(), Shop{Sales: 7})

		// 3. One process switches the field on. The others keep it up to date from then on.
		switching := func(sale Sale) {
			sale.StartTurnover = true
			second(sale)
		}
		other := startBuild(shops, sellInSecondDeployment)
		shops.sellTenCents(switching, other, switching)
		assert.Equal(t, shops.state(), Shop{Sales: 10, HasTurnover: true, Turnover: 30})
	})
}

// This is why the third step waits: the turnover of three sales is that of one.
func TestADerivedFieldThatIsSwitchedOnTooEarlyMissesInputs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		shops := newShops(t)
		first := startBuild(shops, sellInFirstDeployment)
		second := startBuild(shops, sellInSecondDeployment)

		second(Sale{ID: "early", Cents: 10, StartTurnover: true})
		shops.sellTenCents(first, first)
		assert.Equal(t, shops.state(), Shop{Sales: 3, HasTurnover: true, Turnover: 10})
	})
}

// sharedShops is the table that all builds write. It has one key.
type sharedShops struct {
	t     *testing.T
	table outbox.Table[int]
	sales int
}

func newShops(t *testing.T) *sharedShops { return &sharedShops{t: t, table: outbox.InMemory[int]()} }

// startBuild starts a process with the given step, and returns its Submit.
func startBuild[S any](shops *sharedShops, step func(S, Sale) (S, int, error)) func(Sale) {
	t := shops.t
	box := openShops(shops, step)

	return func(sale Sale) {
		outcome, err := box.Submit(t.Context(), sale)
		assert.Must(t, err)
		assert.Equal(t, outcome.Result.Row, sale.Cents)
	}
}

func openShops[S any](shops *sharedShops, step func(S, Sale) (S, int, error)) *outbox.Outbox[S, Sale, int] {
	write := outbox.New(func(s Sale) string { return s.ID }, step, outbox.Config{})
	box, err := outbox.Open(write, shops.table, func(Sale) string { return "shop" }, outbox.Options{})
	assert.Must(shops.t, err)

	shops.t.Cleanup(func() { assert.NoError(shops.t, box.Close(context.Background())) })
	return box
}

// sellTenCents submits one new sale to each process, in order.
func (s *sharedShops) sellTenCents(processes ...func(Sale)) {
	for _, submit := range processes {
		s.sales++
		submit(Sale{ID: fmt.Sprint(s.sales), Cents: 10})
	}
}

func (s *sharedShops) state() Shop {
	shop, err := openShops(s, sellInSecondDeployment).State(s.t.Context(), "shop")
	assert.Must(s.t, err)
	return shop
}
