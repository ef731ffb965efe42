package main

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/sim/servicesim"
)

// The service runs through lost replies, crashes and duplicates, without a database.
func TestNoWalletIsOverdrawn(t *testing.T) {
	t.Parallel()

	wallets := servicesim.For(goferry.Define("wallet", decide, evolve), rapid.IntRange(-5, 5))
	wallets.Invariant = func(o servicesim.Outcome) error {
		for key, balance := range wallets.States(o) {
			if balance < 0 {
				return fmt.Errorf("the balance of %q is %d", key, balance)
			}
		}
		return nil
	}
	servicesim.Check(t, wallets)
}
