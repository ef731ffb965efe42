package sim

import (
	"cmp"
	"context"
	"math"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/sim/internal/kit"
	"github.com/goferry/goferry/sim/internal/tablecheck"
)

// ForOutbox returns the Kit that tests your implementation of [outbox.Table], with every required field set:
//
//	sim.ForOutbox(openTable, config, func(id string) Receipt { return Receipt{Note: id} }).Test(t)
//
// open returns a table, and config is that of your pipeline. row makes the row of an ID, which Find must
// return unchanged. Fill in all fields of the row, and let each field differ between IDs, or the Kit cannot
// see that two rows were mixed up.
//
// The Kit first checks each method by itself, and then runs a pipeline on the table. In its reports of that
// pipeline, a read is Get and Find, a commit is Swap, and a projection is Insert and Swap.
//
// Do not use it for a table of postgres.OpenTable. Its methods are goferry's own, and its constraints may
// refuse the keys and rows that the Kit makes up. Give such a table to [ForOutboxStep].
//
// # Further fields to set
//
// Set Server.Address and Server.Dial, or the Kit misses a method that hides the error of a lost connection.
//
// If config has a Window, the Kit does not call Find. Set View to a function that returns each delivered ID
// once.
//
// If the table is a fake that can throttle, set [Kit.RefuseRow] to a function that asserts the table's type:
//
//	kit.RefuseRow = func(table outbox.Table[Receipt], key, id string) func() { return table.(*fake).refuse(key, id) }
//
// Only [Kit.Test] uses RefuseRow and compares the contents of rows. [Kit.Play] fails a projection as a whole.
//
// # Keys and IDs
//
// The table must take the short strings of [AnyText] as keys and IDs. An outbox refuses the empty ID, so the
// Kit uses "not empty" in its place. The Kit also tries similar names, names of up to 5,000 bytes, and a
// record of 70 KB. The table must either refuse each of these or keep it exactly, and after a refusal it must
// work again within 15 seconds.
//
// Set Key and Input only if your store cannot take those short strings, because plain names switch checks
// off. A prefix before the default Key switches nothing off. Input must be able to make 900 different IDs for
// a key. If Key returns UUIDs, the Kit makes up another UUID, and tries it in lower and in upper case. The
// table may refuse one spelling, or ignore case in both its records and its rows.
//
// A table that names its rows key + ":" + id confuses the key "a" and the ID "b:c" with the key "a:b" and the
// ID "c". The Kit finds that mistake for common separators, but misses it for a longer one such as ":row:".
//
// # Tokens
//
// A Swap that fetches its new token with a read after the write may get the token of another writer. The Kit
// fails such a Swap, and such a commit of [outbox.Atomic]. For the limits of that check, see what [Kit.Test]
// says about the version that Write returns.
//
// # A table with transactions
//
// If open returns a result of [outbox.Atomic], [Kit.Test] also checks the commit function that you gave to
// Atomic. Whatever config says, it runs the pipeline twice: with that function and a cache, as the subtest
// "six requests", and without them, as "five requests". Let Server.Dial and the other functions that open the
// table return a result of Atomic too. RefuseRow, View and SecondHandle then cannot assert the table's type,
// so keep your store in a variable.
//
// The commit function must refuse a duplicate even if its row differs from the first. To test that, the Kit
// offers it a row with changed times, and the row of another ID. The table may refuse both.
//
// If config has CacheBytes, the commit function must not give every new key the same token, as a counter per
// key does. The Kit finds that counter. It misses a counter that is combined with the key or shared by all
// keys, and a clock that ticks between any two of the Kit's writes.
func ForOutbox[T outbox.Table[Row], Row any](
	open func(t *testing.T) T, config outbox.Config, row func(id string) Row,
) *Kit[outbox.Table[Row], error, string, string, string, outbox.Record[[]string, Row], outbox.Result[Row]] {
	if open == nil || row == nil {
		panic("sim: ForOutbox: open or row is nil")
	}

	// The Kit needs room for its own batches, and a window that never fills.
	config.MaxRows, config.MaxBytes = 0, 0
	if config.Window > 0 {
		config.Window = math.MaxInt
	}

	itself := func(id string) string { return id }
	step := func(ids []string, id string) ([]string, Row, error) {
		return append(slices.Clip(ids), id), row(id), nil
	}
	write := outbox.New(itself, step, config)

	k := ForProjected(write)
	k.Open = func(t *testing.T) outbox.Table[Row] { return open(t) }
	k.Failure = func() error { return &backends.Error{Op: "store", Class: backends.ErrRefused} }
	k.Key = shortText
	k.usableInput = func(id string) string { return cmp.Or(id, "not empty") }
	k.Input = func(_ string, n int) string { return k.usableInput(shortText(n)) } // A View may look for these IDs.
	k.Log = func(record outbox.Record[[]string, Row]) []string { return record.State }
	k.PendingKeys = outbox.Table[Row].PendingKeys
	k.subject.WritesThrough = mayTakeOneWrite[Row]
	k.subject.ProjectsInParts = true // Insert need not be atomic.
	k.subject.TableRow = func(result outbox.Result[Row]) string { return tablecheck.RowText(result.Row) }
	k.subject.Table = tablecheck.Requests(config, row)

	uncached, cached := config, config
	uncached.CacheBytes, cached.CacheBytes = -1, 16<<20
	twoSteps := outbox.New(itself, step, uncached)
	commit := twoSteps.Fold.Write
	twoSteps.Fold.Write = func(
		table outbox.Table[Row], ctx context.Context, key string, read, next outbox.Record[[]string, Row],
	) (outbox.Record[[]string, Row], error) {
		return commit(struct{ outbox.Table[Row] }{table}, ctx, key, read, next) // The wrapper hides the sixth method.
	}
	k.atomic = &atomicPipelines[outbox.Table[Row], error, string, string, string, outbox.Record[[]string, Row], outbox.Result[Row]]{
		applyTo: tablecheck.IsAtomic[Row],
		with:    outbox.New(itself, step, cached),
		without: twoSteps,
	}

	if config.Window == 0 {
		k.View = tablecheck.View(write, config)
	}
	k.requests = func(t *testing.T) {
		table := k.Open(t)
		k.atomic.needed = tablecheck.IsAtomic(table)
		k.atomic.ruledOut = !k.atomic.needed

		checks := tablecheck.Checks[Row]{
			Table: table, Config: config, Write: write, Row: row,
			Key: k.Key, Input: k.input, View: k.View, RefuseRow: k.RefuseRow,
			NewKey: func() string {
				_, key := k.subject.NumberedKey()
				return key.(string)
			},
		}
		if k.atomic.needed {
			checks.Write = k.atomic.without
		}

		gaps, err := checks.Run(t.Context())
		must(t, err)

		if k.Server.Dial == nil {
			gaps = append(gaps, kit.Gap{What: "a Swap that is not atomic", Why: "needs Server.Dial"})
		}
		k.requestGaps = gaps
	}
	return k
}

// mayTakeOneWrite reports whether a commit to table may store its rows too.
func mayTakeOneWrite[Row any](table outbox.Table[Row]) bool {
	_, isStore := table.(*outbox.Store[Row])
	return isStore || tablecheck.IsAtomic(table)
}

func (k *Kit[R, E, K, I, ID, S, O]) testRequests(t *testing.T) {
	if k.VirtualTime {
		synctest.Test(t, k.requests)
		return
	}
	k.requests(t)
}

// atomicPipelines replace the user's pipeline on a result of [outbox.Atomic]. It takes two, because the sixth request leaves
// no record pending, so Swap, Insert and PendingKeys would meet no fault.
type atomicPipelines[R any, E error, K comparable, I any, ID comparable, S, O any] struct {
	applyTo       func(table R) bool
	with, without projected.ProjectedWrite[R, E, K, I, ID, S, O]

	// The checks of the requests set one of these, for the table that they have opened. If the flag -run has skipped
	// those checks, it also chooses between these pipelines and the user's, because their subtests have different names.
	needed, ruledOut bool
}

// testAtomic tests both pipelines of k.atomic. They differ from the user's only in their commits.
func (k *Kit[R, E, K, I, ID, S, O]) testAtomic(t *testing.T) {
	s := k.subject
	fold, writesThrough := s.Fold, s.WritesThrough
	defer func() { s.Fold, s.WritesThrough = fold, writesThrough }()

	s.Fold = k.atomic.with.Fold
	through := *k
	through.RefuseRow = nil // It needs rows that wait.
	if !t.Run("six requests", func(t *testing.T) { through.test(t, false) }) {
		return
	}

	s.Fold, s.WritesThrough = k.atomic.without.Fold, nil
	t.Run("five requests", func(t *testing.T) { k.test(t, true) })
}
