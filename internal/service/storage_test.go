package service_test

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/projected"
)

func TestMemoryKeepsEachNamespaceApartAndAcrossRestarts(t *testing.T) {
	run(t, func(db *database) {
		db.handle = service.Memory()
		b := db.open()
		b.apply("a", change{Add: 5})
		b.close()

		assert.Equal(db, db.open().balance("a"), 5)
		assert.Equal(db, db.open(withName("shop")).balance("a"), 0)
		assert.Panics(db, "Memory has no Kind", func() { db.handle.Kind(bankName) })
	})
}

func TestInjectedFaultsReachCommitsAndAreNotBypassedByAPoll(t *testing.T) {
	run(t, func(db *database) {
		injected := faults.New(faults.Plan{})
		db.wrap = func(e engine) durable.Kind { return polling{e} }
		db.handle = service.WithFaults(db, injected)
		b := db.open()
		b.apply("a", change{Add: 5})

		injected.Break(faults.Commit)
		assert.Equal(db, assert.Err(b.submit("a", "1", change{Add: 1})) != nil, true)
		assert.Equal(db, b.balance("a"), 5)
		assert.Equal(db, db.count(opPoll, func() { assert.NoError(db, assert.Err(b.Lag(db.Context()))) }), 0)
	})
}

func TestAServiceRunsOnADatabaseWithOnlyItsOwnNamespace(t *testing.T) {
	run(t, func(db *database) {
		db.wrap = func(e engine) durable.Kind {
			if e.namespace != bankName {
				panic("unknown namespace")
			}
			return e
		}
		b := db.open()

		assert.NoError(db, b.Health(db.Context(), time.Second))
		assert.NoError(db, b.Delete(db.Context(), "unknown"))
		assert.NoError(db, b.DropView(db.Context(), "unknown"))
		assert.ErrorContains(db, assert.Err(db.tryOpen(removing)), `no namespace "goferry.retention"`)
	})
}

// useLongPrefix acts like a wrapper whose tenant prefix makes the names of these namespaces too long.
func (db *database) useLongPrefix(namespaces ...string) {
	db.wrap = func(e engine) durable.Kind {
		if slices.Contains(namespaces, e.namespace) {
			durable.CheckKind(strings.Repeat("prefix", 8) + e.namespace)
		}
		return e
	}
}

func TestFinishedNeedsNoStoredFactsWithoutASender(t *testing.T) {
	run(t, func(db *database) {
		db.useLongPrefix(factsNamespace, envelope.TimersOf(bankName))
		db.hurry()
		db.open(withName("shop"), withRoutes("own"))
		b := db.open(removing)

		b.apply("a", change{Note: "closed"})
		sleep(expiry)
		assert.Equal(db, db.log("a").Len, 0)
		assert.NoError(db, b.Health(db.Context(), time.Minute))

		b.delete("a") // Law DeletionAfterRemoval: views may still have rows of the removed key.
		assert.EqualSlices(db, db.ids("a"), []string{envelope.TombstoneID(0)})
	})
}

// Laws AnOutageDoesNotOutlastAKey and ADroppedRouteRepeatsNothing.
func TestNothingReliesOnFactsThatCannotBeStored(t *testing.T) {
	run(t, func(db *database) {
		db.useLongPrefix(factsNamespace)
		sender := []option{withName("shop"), withViews(routeTo(bankName, "pay"))}

		shop := db.open(sender...)
		_, err := db.tryOpen(removing)
		assert.ErrorContains(db, err, "Definition.Finished needs")
		assert.ErrorContains(db, err, "1 to 64 letters")
		db.open().close()
		shop.close()

		b := db.open(removing, withRoutes("pay"))
		assert.ErrorContains(db, assert.Err(db.tryOpen(sender...)), "Definition.Finished needs")
		b.apply("a", change{Add: 5}, pay("pay", 3))
		assert.Equal(db, b.balance("payee"), 3)
		b.close()

		err = db.open().DropView(db.Context(), payRoute)
		assert.ErrorIs(db, err, service.ErrInvalid)
		assert.ErrorContains(db, err, `no namespace "`+factsNamespace)
		assert.Equal(db, db.hasPayRoute(), true)
	})
}

func TestALogThatIsRemovedAfterItsListingDoesNotHideTheOthers(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		b.apply("a", change{Add: 1})
		b.apply("b", change{Add: 1})

		db.on(bankName, opMarks, func(c call) error {
			db.heal()
			db.purge(c.key)
			return nil
		})
		assert.ErrorContains(db, assert.Err(db.tryOpen(withRoutes("pay"))), "is new")
	})
}

// reporting is an engine that reports its problems.
type reporting struct {
	engine
	stopped, congestion *error
}

func (r reporting) Stopped() error           { return *r.stopped }
func (r reporting) Congestion() error        { return *r.congestion }
func (r reporting) Sharing() durable.Sharing { return durable.Sharing{Writes: 7} }

func TestAnEngineThatHasStoppedWritingFailsBothProbes(t *testing.T) {
	run(t, func(db *database) {
		var stopped error
		db.wrap = func(e engine) durable.Kind { return reporting{engine: e, stopped: &stopped} }
		b := db.open()
		assert.NoError(db, b.Live())

		stopped = errBroken
		assert.ErrorIs(db, b.Live(), errBroken)
		assert.ErrorIs(db, b.Health(db.Context(), time.Hour), errBroken)
	})
}

func TestCongestionExplainsOnlyTransientErrors(t *testing.T) {
	errPool := errors.New("the pool is full")

	for name, test := range map[string]struct {
		congestion, cause error
		explained         bool
	}{
		"transient":     {errPool, errAway, true},
		"permanent":     {errPool, backends.ErrInvalid, false},
		"no congestion": {nil, errAway, false},
	} {
		runCase(t, name, func(db *database) {
			db.wrap = func(e engine) durable.Kind { return reporting{engine: e, congestion: &test.congestion} }
			b := db.open()
			assert.NoError(db, b.submitAll(deposits("a", "0"))[0])
			db.on(bankName, opCommit, func(call) error { return &backends.Error{Class: backends.ErrRefused, Err: test.cause} })

			for _, err := range []error{assert.Err(b.submit("a", "1", change{})), b.submitAll(deposits("a", "2"))[0]} {
				assert.ErrorIs(db, err, test.cause)
				assert.Equal(db, strings.Contains(err.Error(), errPool.Error()), test.explained)
				assert.Equal(db, errors.Is(err, errPool), false)
			}
		})
	}
}

// transaction is the transaction type of a [transactional] engine. It names the method that has begun it.
type transaction string

// transactional is an engine that runs a view before the write that would share its transaction.
type transactional struct{ engine }

func (e transactional) CommitLogWith(
	ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry,
	views []backends.TxView,
) (backends.Fence, []backends.Mark, error) {
	var written []string
	for _, view := range views {
		if mark, _ := e.db.log(key).Mark(view.Name); mark.Behind {
			continue
		}
		if err := view.Write(ctx, backends.TxArgs{Tx: transaction("commit")}); err != nil {
			return 0, nil, &backends.Error{Class: backends.ErrRefused, Err: err}
		}
		written = append(written, view.Name)
	}

	// The hint makes the memory engine advance the checkpoints with the commit.
	return e.CommitLog(hint.With(ctx, hint.Commit{Idle: written}), key, fence, state, added)
}

func (e transactional) MoveMarkWith(
	ctx context.Context, key string, read backends.Mark, move backends.Move, view backends.TxView,
) (backends.Mark, error) {
	if err := view.Write(ctx, backends.TxArgs{Tx: transaction("move")}); err != nil {
		return read, &backends.Error{Class: backends.ErrRefused, Err: err}
	}
	return e.MoveMark(ctx, key, read, move)
}

// checking is a [transactional] engine that knows its transaction type.
type checking struct{ transactional }

func (checking) CheckTx(t reflect.Type) error {
	if t != reflect.TypeFor[transaction]() {
		return errBroken
	}
	return nil
}

// mismatched wraps a [transactional] engine, and has a method of durable.TxEngine with another signature.
type mismatched struct{ transactional }

func (m mismatched) Unwrap() any { return m.transactional }

func (mismatched) MoveMarkWith() {}

func TestOpenDoesNotBypassAWrapperWithAMismatchedMethod(t *testing.T) {
	run(t, func(db *database) {
		db.wrap = func(e engine) durable.Kind { return mismatched{transactional{e}} }

		_, err := db.tryOpen()
		assert.ErrorContains(db, err, "mismatched has CommitLogWith or MoveMarkWith, but is not a durable.TxEngine")
	})
}

// txView returns a transactional view that calls write, and says that it takes the type tx.
func txView(tx reflect.Type, write func(transaction) error) service.View {
	inTx := func(*service.Model) envelope.View {
		put := func(_ envelope.Store, _ context.Context, tx transaction, _ string, _ []envelope.Row) error {
			return write(tx)
		}
		return projected.InTx("table", put).Strict()
	}
	return service.View{Name: "table", Kind: service.Transactional, Tx: tx, InTx: inTx}
}

func TestOpenChecksTheTransactionTypeOfAView(t *testing.T) {
	right, wrong := reflect.TypeFor[transaction](), reflect.TypeFor[int]()

	for name, test := range map[string]struct {
		wrap     func(engine) durable.Kind
		tx       reflect.Type
		wantErr  string
		warnings int
	}{
		"the right type":  {func(e engine) durable.Kind { return checking{transactional{e}} }, right, "", 0},
		"the wrong type":  {func(e engine) durable.Kind { return checking{transactional{e}} }, wrong, `view "table": broken`, 0},
		"no check":        {func(e engine) durable.Kind { return transactional{e} }, right, "", 1},
		"no transactions": {func(e engine) durable.Kind { return e }, right, "has no transactions", 0},
	} {
		runCase(t, name, func(db *database) {
			db.wrap = test.wrap

			_, err := db.tryOpen(withViews(new(inbox).awaited("other"), txView(test.tx, func(transaction) error { return nil })))
			if test.wantErr == "" {
				assert.NoError(db, err)
			} else {
				assert.ErrorContains(db, err, test.wantErr)
			}
			assert.Equal(db, db.logged("cannot check the view's transaction type"), test.warnings)
		})
	}
}

func TestATxViewRunsInTheCommitAndItsKeyIsReadOnlyWhileItLags(t *testing.T) {
	run(t, func(db *database) {
		db.wrap = func(e engine) durable.Kind { return checking{transactional{e}} }

		var last transaction
		var broken atomic.Bool
		table := txView(reflect.TypeFor[transaction](), func(tx transaction) error {
			last = tx
			if broken.Load() {
				return errBroken
			}
			return nil
		})
		b := db.open(withViews(new(inbox).awaited("other"), table))

		assert.EqualSlices(db, []int{b.reads("a"), b.reads("a")}, []int{1, 0})
		assert.Equal(db, last, "commit")

		broken.Store(true)
		b.apply("a", change{Add: 1})
		broken.Store(false)
		assert.Must(db, b.WaitIdle(db.Context()))
		assert.Equal(db, last, "move")

		assert.Equal(db, b.reads("a"), 1)
		assert.Equal(db, last, "commit")
	})
}
