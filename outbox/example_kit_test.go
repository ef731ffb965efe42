package outbox_test

import (
	"hash/crc32"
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
	lineOf := func(id string) Line {
		n := int(crc32.ChecksumIEEE([]byte(id)) >> 2)
		return Line{Cents: n, Balance: n + 1}
	}
	sim.ForOutbox(open, outbox.Config{}, lineOf).Test(t)
}
