// Package tablecheck checks the requests of an [outbox.Table] one at a time, so that a failure can name the request
// and its likely cause. The Kit of sim.ForOutbox runs these checks before package kit tests a whole pipeline on the table.
//
// [Checks.Run] has three stages, each of which relies on what the earlier ones have checked:
//
//  1. tableChecks calls the five requests with ordinary names, holds their results, and writes bodies that some stores alter.
//  2. nameChecks tries similar and long keys and IDs, writes in quick succession, and requests that end in a partial chunk.
//     It then holds the results for a large record too.
//  3. atomicChecks calls the sixth request, if the table is a result of [outbox.Atomic].
//
// [SimilarKeys] tries the same similar keys on any store, and not only on a table.
//
// The tests are in package sim, where they give correct and faulty tables to the whole Kit.
package tablecheck

import (
	"context"
	"slices"
	"strings"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/kit"
)

// LongText is the long string of sim.AnyText. If a user's keys or IDs include it, the checks make up long names too.
var LongText = strings.Repeat("long", 100)

// InPlaceOfLong replaces [LongText] in the default keys and IDs of sim.ForOutbox, because a table may reject a long name.
// It tells the checks that the user has not ruled out long names.
const InPlaceOfLong = "not long"

// Checks has a table, and what the user has told the Kit about it.
type Checks[Row any] struct {
	// Table is the table to check, and Config is that of its pipeline.
	Table  outbox.Table[Row]
	Config outbox.Config
	// Write is a pipeline whose state lists the IDs of its inputs. It must not use the sixth request.
	Write outbox.Pipeline[[]string, string, Row]
	// Row returns the row of an ID.
	Row func(id string) Row
	// NewKey returns a key that the table has never held.
	NewKey func() string

	// These are the fields of sim.Kit with the same names. RefuseRow may be nil.
	Key       func(n int) string
	Input     func(key string, n int) string
	View      func(table outbox.Table[Row], ctx context.Context, key string) ([]string, error)
	RefuseRow func(table outbox.Table[Row], key, id string) (allow func())
}

// Run returns the first fault of the table as an error, or else the checks that it could not try.
func (c Checks[Row]) Run(ctx context.Context) ([]kit.Gap, error) {
	checks := tableChecks[Row]{
		write: c.Write, row: c.Row, maxRequest: requestSize(c.Config), finds: c.Config.Window == 0,
	}

	key, other := c.NewKey(), c.NewKey()
	checks.recovery = &recovery[Row]{
		table: c.Table, write: c.Write, key: c.NewKey(), input: c.inputsFrom(checks.maxRequest + 1 + kit.KeptRounds),
	}

	if err := checks.checkKept(ctx, c.Table, [2]string{c.NewKey(), c.NewKey()}, c.inputsFrom(checks.maxRequest+1)); err != nil {
		return nil, err
	}
	if err := checks.run(ctx, c.Table, key, other, c.Input); err != nil {
		return nil, err
	}

	large := c.NewKey()
	if err := checks.checkBodies(ctx, c.Table, nil, large, c.Input); err != nil {
		return nil, err
	}

	names := nameChecks[Row]{
		tableChecks: checks, table: c.Table, keys: namingOf(c.Key), input: c.Input, delivered: c.View,
		usedKeys: map[string]bool{},
	}
	gaps, err := names.check(ctx, key, other)
	if err != nil {
		return nil, err
	}

	busy := c.NewKey()
	if err := names.checkQuickSwaps(ctx, busy); err != nil {
		return nil, err
	}
	if err := names.checkUnevenInsert(ctx, busy, quickWrites); err != nil {
		return nil, err
	}
	if err := names.checkKeptWhenLarge(ctx, large); err != nil {
		return nil, err
	}

	if !IsAtomic(c.Table) {
		return gaps, nil
	}
	atomicGaps, err := c.runAtomic(ctx, names)
	if err != nil {
		return nil, err
	}
	return append(gaps, atomicGaps...), nil
}

// inputsFrom returns Input without its first IDs. Until it is known that keys can share an ID, no two checks may use the same.
func (c Checks[Row]) inputsFrom(first int) func(key string, n int) string {
	return func(key string, n int) string { return c.Input(key, first+n) }
}

// runAtomic is the part of Run that checks the sixth request.
func (c Checks[Row]) runAtomic(ctx context.Context, names nameChecks[Row]) ([]kit.Gap, error) {
	sixth := atomicChecks[Row]{
		nameChecks: names, commit: atomicCommitOf(c.Table), newKey: c.NewKey, refuseRow: c.RefuseRow,
		cached: c.Config.CacheBytes > 0,
	}
	if err := sixth.checkAll(ctx); err != nil {
		return nil, err
	}
	return sixth.gaps, nil
}

// IsAtomic reports whether table is a result of [outbox.Atomic].
func IsAtomic[Row any](table outbox.Table[Row]) bool { return atomicCommitOf(table) != nil }

// RowText returns what a table must keep of a row, in a form that can be compared.
func RowText[Row any](row Row) string { return jsonOf(row) }

// View returns the default of sim.Kit.View for a table that implements Find. It lists those IDs in the state of a key
// that have a row. write and config are as in [Checks].
func View[Row any](
	write outbox.Pipeline[[]string, string, Row], config outbox.Config,
) func(table outbox.Table[Row], ctx context.Context, key string) ([]string, error) {
	return func(table outbox.Table[Row], ctx context.Context, key string) ([]string, error) {
		record, err := write.Fold.Read(table, ctx, key)
		if err != nil {
			return nil, err
		}

		var present []string
		for ids := range slices.Chunk(record.State, requestSize(config)) {
			rows, err := table.Find(ctx, key, slices.Clone(ids))
			if err != nil {
				return nil, err
			}
			for _, id := range ids {
				if _, ok := rows[id]; ok {
					present = append(present, id)
				}
			}
		}
		return present, nil
	}
}
