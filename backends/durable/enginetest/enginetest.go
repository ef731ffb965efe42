// Package enginetest is the conformance suite for engines of package durable.
//
// Call the function for each interface that the engine implements, each from a test of its own:
//
//	func TestLogs(t *testing.T) {
//		db := openEmptyDatabase(t)
//		enginetest.Logs(t, db.Kind, enginetest.Options{})
//	}
//
// The suite asks for engines by the name of a kind (a namespace), concurrently and once per name.
// Each must be empty and independent of the others. Subtests run in parallel and may outlast the call,
// so close the database with [testing.T.Cleanup]. Ages are compared with the local clock, so run the
// server on the same machine.
//
// With -v, the suite lists the optional interfaces that the engine lacks; see [Lacks].
//
// To find a condition that is checked outside its transaction, the suite runs one call while another
// waits for the database. It can miss a race in an engine that never waits, such as one in memory.
//
// The suite injects no crashes or network faults; package sim does. Later releases may add checks.
//
// # Writing an engine
//
//  1. Start from the in-memory engines in engine_test.go and log_engine_test.go of package durable. Each
//     locked section becomes one transaction. The engine for logs ends with an example of
//     [durable.Expirer], which retention needs. Give your database a method that returns the engine of a
//     namespace, like Kind.
//  2. Compare the fence and write in one atomic step. A key must never get the same fence twice, so use a
//     counter that survives deletion, or a nonzero random 63-bit value.
//  3. Return a *backends.Error of class ErrConflict for a stale fence, and ErrRefused only if nothing was
//     written. Any other error is an unknown outcome.
//  4. Return bytes that stay valid and unchanged after the call: copy what the driver reuses or unmaps, as
//     bbolt does when a transaction ends. You may keep the bytes that you are given, but must not modify
//     them.
//  5. Run this suite on an empty database, with -race. If values have a size limit, set
//     [Options].LargeValue above it.
//
// Treat even a rare failure as a defect, because the suite finds races by chance.
package enginetest

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/projected"
)

// Options adapts the suite to an engine. The zero value is usable.
type Options struct {
	// LargeValue is the size in bytes of a value that the engine must either store whole or reject
	// permanently, with nothing written. Set it above the engine's limit. Default 64 KiB.
	LargeValue int

	_ struct{}
}

func (o Options) largeValue(t *testing.T) int {
	t.Helper()
	if o.LargeValue < 0 {
		t.Fatal("enginetest: Options.LargeValue is negative")
	}
	return cmp.Or(o.LargeValue, 64<<10)
}

// Records checks a [durable.Engine]: conditional writes, both view types, listings, lag, parking,
// deletion and audits. It also checks [durable.RowFinder] and [durable.Copier] if the engine has them.
func Records[E durable.Engine](t *testing.T, kind func(name string) E, options Options) {
	t.Helper()
	open, large := numbered(t, "records", kind), options.largeValue(t)
	logLacks(t, open())
	views := func(e E) storetest.Views { return durable.New[string](e, storetest.Show) }
	rows := func(e E) storetest.RowsAtOnce { return durable.NewRows[string](e, storetest.Of, storetest.Entry.Ident) }
	storetest.Test(t, storetest.Kinds(views, rows), func(*testing.T) E { return open() })
	t.Run("empty values", func(t *testing.T) { storetest.NoBytes(t, open()) })
	t.Run("deleted", func(t *testing.T) { storetest.Deleted(t, rows(open())) })
	t.Run("found", func(t *testing.T) {
		storetest.Finds(t, durable.NewRows[string](open(), storetest.Of, storetest.Entry.Ident))
	})
	if engine := open(); has[durable.RowFinder](engine) {
		t.Run("wrapped", func(t *testing.T) { storetest.WrapperSeesReads(t, engine) })
	}
	t.Run("compared", func(t *testing.T) { storetest.Compared(t, views(open()), rows(open())) })
	if copier, ok := durable.As[durable.Copier](open()); ok {
		t.Run("copies", func(t *testing.T) { storetest.TakesViews(t, copier) })
	}
	t.Run("poison", func(t *testing.T) { storetest.Poison(t, durable.New[string](open(), storetest.Balance), large) })
}

// Logs checks a [durable.LogEngine]: commits, idempotency keys, checkpoints, registration, listings,
// lag, parking, trimming and deletion, and races between them. It also checks [durable.KeyRegistrar],
// [durable.Expirer], [durable.SummaryLister], [durable.Clock] and [durable.LogCopier] if the engine has them.
func Logs[E durable.LogEngine](t *testing.T, kind func(name string) E, options Options) {
	t.Helper()
	open, large := numbered(t, "logs", kind), options.largeValue(t)
	store := func() storetest.KeyLedger { return durable.NewLogOf[storetest.Ledger](open()) }
	storetest.Logs(t, func() storetest.Ledger { return store() })
	engine := open()
	logLacks(t, engine)
	if has[durable.KeyRegistrar](engine) {
		storetest.RegistersKeys(t, store)
	}
	if expirer, ok := durable.As[durable.Expirer](engine); ok {
		t.Run("expiry", func(t *testing.T) { storetest.Expires(t, expirer, open()) })
	}
	if lister, ok := durable.As[durable.SummaryLister](open()); ok {
		t.Run("summaries", func(t *testing.T) { storetest.Summarizes(t, lister) })
	}
	if clock, ok := durable.As[durable.Clock](engine); ok {
		if now, err := clock.Now(t.Context()); err != nil || time.Since(now).Abs() > 10*time.Minute {
			t.Errorf("Now returned %v, %v, want about %v", now, err, time.Now())
		}
	}
	if from, ok := durable.As[durable.LogCopier](open()); ok {
		to, _ := durable.As[durable.LogCopier](open())
		t.Run("copies", func(t *testing.T) { storetest.TakesLogs(t, from, to) })
	}
	t.Run("large entry", func(t *testing.T) { storetest.LargeEntry(t, store(), large) })
}

// numbered returns a function that opens a new kind on every call.
func numbered[E any](t *testing.T, prefix string, kind func(name string) E) func() E {
	t.Helper()
	if kind == nil {
		t.Fatal("enginetest: kind is nil")
	}
	var n atomic.Int64
	return func() E { return kind(fmt.Sprint(prefix, "-", n.Add(1))) }
}

// Tables gives [InTx] a database with an empty application table of (key, id) rows. The table must
// accept duplicates, so that the suite can detect them. Tx is the type that the engine passes to
// transactional views. All fields are required.
type Tables[Tx any] struct {
	// Kind returns the engine of a namespace, which must be a [durable.TxEngine].
	Kind func(name string) durable.Kind
	// Insert adds a row within tx.
	Insert func(tx Tx, ctx context.Context, key, id string) error
	// Fail runs a failing statement within tx and ignores its error.
	Fail func(tx Tx, ctx context.Context)
	// Remove deletes the matching rows, outside the engine's transactions.
	Remove func(t *testing.T, key, id string)
	// Rows returns the committed IDs of key, in insertion order.
	Rows func(t *testing.T, key string) []string
	// Transactions returns the number of write transactions that the database has run.
	Transactions func() uint64

	_ struct{}
}

// InTx checks that a [durable.TxEngine] writes each row of a transactional view exactly once, that
// several views share the transaction of a commit, and that a failing view does not fail commits.
// Nothing else may use the database meanwhile. For an example, see backends/sqlite/tx_test.go.
func InTx[Tx any](t *testing.T, tables Tables[Tx]) {
	t.Helper()
	for field, missing := range map[string]bool{
		"Kind": tables.Kind == nil, "Insert": tables.Insert == nil, "Fail": tables.Fail == nil,
		"Remove": tables.Remove == nil, "Rows": tables.Rows == nil, "Transactions": tables.Transactions == nil,
	} {
		if missing {
			t.Fatalf("enginetest: Tables.%s is nil", field)
		}
	}
	storetest.InTx(t, storetest.Tables[Tx]{
		Kind: tables.Kind, Insert: tables.Insert, Fail: tables.Fail,
		Remove: tables.Remove, Rows: tables.Rows, Transactions: tables.Transactions,
	}, rebuild)
}

// rebuild is a [storetest.Rebuild].
func rebuild[R storetest.Ledger](
	ctx context.Context, store R, view projected.LogView[R, string, string, storetest.LedgerLog],
	find func(R, context.Context, string, []backends.At[string, storetest.Entry]) (map[string]bool, error), key string,
) (wrong int, err error) {
	summary, err := audit.Entries(store, view, find).Rebuild(ctx, audit.Keys(key))
	return summary.Wrong(), err
}
