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

// ForOutbox returns the Kit of the requests of an [outbox.Table], with every field that a Kit needs:
//
//	sim.ForOutbox(openTable, config, func(id string) Receipt { return Receipt{Note: id} }).Test(t)
//
// open returns a table, and config is that of your pipeline. row returns the row of an ID, which Find must
// return unchanged. Fill in all its fields, and make each of them differ between IDs.
//
// The Kit is not meant for postgres.OpenTable, whose requests are goferry's own, and whose constraints may refuse the keys
// and rows that the Kit makes up. Give such a table to [ForOutboxStep].
//
// The table must take the short strings of [AnyText] as keys and IDs. The Kit also tries similar names, names of up
// to 5,000 bytes and a record of 70 KB, each of which the table must either reject or keep exactly. After a rejection it must
// work again within 15 seconds. Set Key and Input only if your store takes less, because plain names switch checks off. A prefix
// before the default Key does not. An outbox refuses the empty ID, so the Kit uses "not empty" in its place.
// Input must be able to make 900 different IDs for a key.
//
// The Kit notices if a table joins the key and the ID with a common separator, such as a colon. It misses
// the same mistake with a longer one, as in key + ":row:" + id. If Key returns UUIDs, the Kit makes up another one, and tries
// it in lower and in upper case. The table may reject a spelling, or ignore case in its records and its rows alike.
//
// If config has a Window, the Kit does not call Find, so set View to a function that returns each delivered ID once.
//
// If the table is a fake that can throttle, also set [Kit.RefuseRow], to a function that asserts the table's type:
//
//	kit.RefuseRow = func(table outbox.Table[Receipt], key, id string) func() { return table.(*fake).refuse(key, id) }
//
// Only [Kit.Test] uses that field and compares the contents of rows. [Kit.Play] fails a projection as a whole.
//
// The Kit first checks each request by itself, and then runs a pipeline on them. In its reports of that
// pipeline, a read is Get and Find, a commit is Swap, and a projection is Insert and Swap. Set Server.Address and Server.Dial,
// or it misses a method that hides the error of a lost connection.
//
// The Kit fails a Swap, or a commit of [outbox.Atomic], that fetches its token with a read after the write. [Kit.Test],
// which calls a token a fence, has the limits of that check.
//
// If open returns a result of [outbox.Atomic], [Kit.Test] also checks the sixth request. Whatever config says, it then
// runs the pipeline twice: with that request and a cache, and without them. Let Server.Dial and the other functions that
// open the table return such a result too. RefuseRow, View and SecondHandle cannot assert its type, so keep your store in a variable.
//
// The sixth request must refuse a duplicate whose row differs from the first. To test that, the Kit offers it a row with
// changed times, and the row of another ID. The table may refuse both.
//
// If config has CacheBytes, the sixth request must not give every new key the same token, as a counter per
// key does. The Kit misses a counter that is combined with the key or shared by all keys, and a clock that ticks between any
// two of its writes.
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
