package main

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/sim/servicesim"
)

func TestSagaUnderFaults(t *testing.T) {
	commands := rapid.SampledFrom([]Step{{"placed", Terms{"a", "a", 1, 1}}, {Status: "paying"}, {"placed", Terms{"a", "a", 2, 4}}, {Status: "cancelled"}})
	sales := servicesim.For(orders(3*time.Second), commands)
	stock, money := servicesim.For(balances("inventory"), rapid.Just(2)), servicesim.For(balances("payments"), rapid.Just(2))
	stock.Keys, money.Keys = []string{"a"}, []string{"a"}
	sales.Invariant = func(o servicesim.Outcome) error {
		var books, cents int // what the saga has taken, less what was sold
		for total, kit := range map[*int]*servicesim.Kit[int, int, int]{&books: stock, &cents: money} {
			for _, entry := range kit.Entries(o) {
				if entry.From != "" && len(entry.Events) > 0 {
					*total -= entry.Events[0]
				}
			}
		}
		for _, order := range sales.States(o) {
			if order.Status == "paid" {
				books, cents = books-order.Quantity, cents-order.Cents
			}
		}
		if books != 0 || cents != 0 {
			return fmt.Errorf("%d books and %d cents are lost", books, cents)
		}
		return nil
	}
	servicesim.Check(t, sales, stock, money)
}
