package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/testenv/proxy"
	"github.com/goferry/goferry/sim/internal/kit"
)

// wire opens the store twice: through a proxy, and directly.
func (f faults) wire(t *testing.T) *kit.Wire {
	t.Helper()
	addr, kind := f.server.Address(t), "tcp"
	if strings.HasPrefix(addr, "/") {
		kind = "unix"
	}
	p, err := proxy.New(kind, addr)
	must(t, err)
	w := &kit.Wire{Proxy: p, Near: f.server.Dial(t, addr), Far: f.server.Dial(t, p.Addr().String())}
	t.Cleanup(func() { p.Close() }) // Closed before the stores, because they might wait for replies.
	return w
}

var errUnused = errors.New("no call met a fault: does Kit.Server.Dial use the address that it is given?")

func (f faults) losses(t *testing.T) error {
	w := f.wire(t)

	// Interrupt comes first, because it can name the function that has hidden an error.
	for _, try := range []func(context.Context) *kit.Violation{w.Interrupt, w.Harm} {
		if v := try(t.Context()); v != nil {
			f.fail(t, v)
			return nil
		}
	}

	t.Logf("sim: of %d calls with a fault, %d failed with an unknown outcome, %d failed and certainly wrote nothing, and %d wrote",
		w.Faults, w.Unknown, w.Definite, w.Landed)
	if w.Unknown+w.Definite == 0 || !w.Proxy.Used() { // Some may fail without a fault, because they are cut short.
		return errUnused
	}
	if len(w.Unfinished) > 0 {
		return fmt.Errorf("tried in part: there was no time for every cut of %s. If the client backs off, shorten that in Dial", strings.Join(w.Unfinished, ", "))
	}
	return nil
}

func (f faults) cuts(t *testing.T) error {
	w, witness := f.wire(t), kit.NewWitness(f.newKey)
	if v := w.Cut(t.Context(), witness, rand.New(rand.NewPCG(f.seed, 3))); v != nil {
		f.fail(t, v)
		return nil
	}
	if w.Cuts == 0 {
		return errUnused
	}
	t.Logf("sim: %d acknowledgements under %d cuts, seed %d", witness.Acks(), w.Cuts, f.seed)
	return nil
}

func (f faults) serverKills(t *testing.T) error {
	store, kill, restart := f.server.Start(t)
	witness := kit.NewWitness(f.newKey)
	if v := kit.Kills(t.Context(), store, witness, kill, restart); v != nil {
		f.fail(t, v)
	}
	t.Logf("sim: %d acknowledgements over 3 kills of the server", witness.Acks())
	return nil
}
