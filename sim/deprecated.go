package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"os/exec"
	"testing"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
)

// TestStore runs [Kit.Test] with the arguments as the fields of the Kit.
//
// Deprecated: Use [ForProjected].
func TestStore[R any, E error, K comparable, I any, ID comparable, S, O any](
	t *testing.T, write projected.ProjectedWrite[R, E, K, I, ID, S, O],
	open func(t *testing.T) R, failure func() E, key func(n int) K, input func(key K, n int) I, log func(S) []ID,
	view func(R, context.Context, K) ([]ID, error), pending func(R, context.Context) iter.Seq2[K, error],
	powers ...Power,
) {
	t.Helper()
	k := ForProjected(write)
	k.Open, k.Failure, k.Key, k.Input, k.Log, k.View, k.PendingKeys = open, failure, key, input, log, view, pending
	must(t, k.apply(powers))
	k.Test(t)
}

// TestRowStore is [TestStore] for a store whose rows are written one by one.
//
// Deprecated: Use [ForRows].
func TestRowStore[R any, E error, K comparable, I any, ID comparable, S, O, Row any](
	t *testing.T, write fold.FoldWrite[R, E, K, I, ID, S, O], behind func(S) bool,
	of func(S) iter.Seq2[ID, Row], missing func(R, context.Context, K, S) ([]ID, error),
	put func(R, context.Context, K, []Row) []error, clear func(R, context.Context, K, S) error,
	open func(t *testing.T) R, failure func() E, key func(n int) K, input func(key K, n int) I, log func(S) []ID,
	view func(R, context.Context, K) ([]ID, error), pending func(R, context.Context) iter.Seq2[K, error],
	powers ...Power,
) {
	t.Helper()
	k := ForRows(write, behind, of, missing, put, clear)
	k.Open, k.Failure, k.Key, k.Input, k.Log, k.View, k.PendingKeys = open, failure, key, input, log, view, pending
	must(t, k.apply(powers))
	k.Test(t)
}

// WriteForever is what the process of [WithChild] calls.
//
// Deprecated: Use [Kit.WriteForever].
func WriteForever[R any, E error, K comparable, I any, ID comparable, S, O any](
	write projected.ProjectedWrite[R, E, K, I, ID, S, O], env R, key func(n int) K, input func(key K, n int) I,
) error {
	k := ForProjected(write)
	k.Key, k.Input = key, input
	return k.writeForever(env)
}

// Power is an option of [TestStore] and [TestRowStore].
//
// Deprecated: Set the fields of a [Kit].
type Power func(*powers)

// powers collects the options. Power has no type parameters, so generic functions are held untyped.
type powers struct {
	remove, reopen, second, openChild, dial, startServer any

	startChild           func(*testing.T, string) *exec.Cmd
	address              func(*testing.T) string
	limits               []untypedLimit
	cuts, syncs, virtual bool
	histories            int
	seed                 uint64
}

type untypedLimit struct {
	tooLarge   error
	fits, over any
}

// apply sets the optional fields. Its error names an option whose types do not match the store.
func (k *Kit[R, E, K, I, ID, S, O]) apply(options []Power) error {
	var p powers
	for _, option := range options {
		option(&p)
	}
	k.VirtualTime, k.Histories, k.Seed = p.virtual, p.histories, p.seed
	k.Child = Child[R]{Start: p.startChild, PowerCuts: p.cuts, SyncFaults: p.syncs}
	k.Server.Address = p.address
	for _, limit := range p.limits {
		var fits, over func(K) []I
		if err := cmp.Or(assign(&fits, "WithLimit", limit.fits), assign(&over, "WithLimit", limit.over)); err != nil {
			return err
		}
		k.Limit(limit.tooLarge, fits, over)
	}
	return errors.Join(
		assign(&k.Delete, "WithDelete", p.remove),
		assign(&k.Reopen, "WithReopen", p.reopen),
		assign(&k.SecondHandle, "WithSecondHandle", p.second),
		assign(&k.Child.Open, "WithChild", p.openChild),
		assign(&k.Server.Dial, "WithDial", p.dial),
		assign(&k.Server.Start, "WithServer", p.startServer))
}

func assign[F any](field *F, option string, value any) error {
	f, ok := value.(F)
	if !ok && value != nil {
		return fmt.Errorf("%s was given a %T, and this store needs a %T", option, value, f)
	}
	*field = f
	return nil
}

// WithDelete says how to delete a record.
//
// Deprecated: Set [Kit].Delete.
func WithDelete[R any, K comparable, S any](remove func(env R, ctx context.Context, key K, read S) error) Power {
	return func(p *powers) { p.remove = remove }
}

// WithReopen says how to restart the store.
//
// Deprecated: Set [Kit].Reopen.
func WithReopen[R any](reopen func(t *testing.T, env R) R) Power {
	return func(p *powers) { p.reopen = reopen }
}

// WithSecondHandle says how to open the same data again.
//
// Deprecated: Set [Kit].SecondHandle.
func WithSecondHandle[R any](second func(t *testing.T, env R) R) Power {
	return func(p *powers) { p.second = second }
}

// WithChild says how to start a writing process and open its data.
//
// Deprecated: Set [Kit].Child.
func WithChild[R any](start func(t *testing.T, dir string) *exec.Cmd, open func(t *testing.T, dir string) R) Power {
	return func(p *powers) { p.startChild, p.openChild = start, open }
}

// WithPowerCuts cuts the power of the child's disk.
//
// Deprecated: Set [Child].PowerCuts.
func WithPowerCuts() Power { return func(p *powers) { p.cuts = true } }

// WithSyncFaults delays and fails the child's syncs.
//
// Deprecated: Set [Child].SyncFaults.
func WithSyncFaults() Power { return func(p *powers) { p.syncs = true } }

// WithDial says how to reach the server through a proxy.
//
// Deprecated: Set [Server].Address and Dial.
func WithDial[R any](upstream func(t *testing.T) (addr string), open func(t *testing.T, addr string) R) Power {
	return func(p *powers) { p.address, p.dial = upstream, open }
}

// WithServer says how to start, kill and restart a server.
//
// Deprecated: Set [Server].Start.
func WithServer[R any](start func(t *testing.T) (env R, kill, restart func())) Power {
	return func(p *powers) { p.startServer = start }
}

// WithLimit adds a size limit of the store to the test.
//
// Deprecated: Use [Kit.Limit].
func WithLimit[K comparable, I any](tooLarge error, fits, over func(key K) []I) Power {
	return func(p *powers) { p.limits = append(p.limits, untypedLimit{tooLarge, fits, over}) }
}

// WithVirtualTime runs the subtests in synctest bubbles.
//
// Deprecated: Set [Kit].VirtualTime.
func WithVirtualTime() Power { return func(p *powers) { p.virtual = true } }

// WithHistories sets the number of simulated histories.
//
// Deprecated: Set [Kit].Histories.
func WithHistories(n int) Power { return func(p *powers) { p.histories = n } }

// WithSeed fixes the seed. 0 is the same as 1, because a Kit takes 0 to mean a random seed.
//
// Deprecated: Set [Kit].Seed.
func WithSeed(seed uint64) Power { return func(p *powers) { p.seed = max(seed, 1) } }
