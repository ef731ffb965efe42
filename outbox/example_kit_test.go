package outbox_test

import (
	"testing"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// This is the call that the manual shows.
func TestTheKitInOneCall(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("the kit runs for some seconds by default")
	}

	open := func(*testing.T) *outbox.Store[Line] { return outbox.InMemory[Line]() }
	sim.ForOutbox(open, outbox.Config{}, func(id string) Line { return Line{Cents: len(id), Balance: 7} }).Test(t)
}
