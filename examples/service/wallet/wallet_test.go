package main

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/sim/servicesim"
)

func commands() *rapid.Generator[Command] {
	return rapid.Custom(func(t *rapid.T) Command {
		cents := rapid.SampledFrom([]int64{1, maxBalance / 2, maxBalance}).Draw(t, "cents")
		to := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "to")
		return rapid.SampledFrom([]Command{Deposit{cents}, Transfer{to, cents}, Withdraw{cents}}).Draw(t, "command")
	})
}

func TestWallet(t *testing.T) {
	wallets := servicesim.For(definition(), commands())
	wallets.Invariant = func(o servicesim.Outcome) error {
		var inTransit int64
		for _, entry := range wallets.Entries(o) {
			for _, event := range entry.Events {
				if event.Reason == "transfer" || entry.From != "" {
					inTransit -= event.Cents
				}
			}
		}
		if inTransit != 0 {
			return fmt.Errorf("transfers have lost %d cents", inTransit)
		}
		return nil
	}
	servicesim.Check(t, wallets)
	servicesim.CheckRecorded(t, "testdata", wallets)
}
