package fold_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/schedule"
)

// This file runs the worked examples of the package's comments, with their numbers.

var threeBoxes = []Order{{ID: "o1", Article: "tea", Take: 3}}

func tenBoxes() *Warehouse {
	return &Warehouse{stock: map[string]Stock{"tea": {Version: 1, Left: 10}}}
}

// notingStock returns takeStock with a step that appends the stock of each of its runs to *seen.
func notingStock(seen *[]int) fold.FoldWrite[*Warehouse, *StockError, string, Order, string, Stock, bool] {
	noting := takeStock
	noting.Step = func(s Stock, o Order) (Stock, bool, bool) {
		*seen = append(*seen, s.Left)
		return take(s, o)
	}
	return noting
}

func TestTheStepRunsAgainAfterAConflict(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		warehouse := tenBoxes()
		warehouse.rival = func() { warehouse.stock["tea"] = Stock{Version: 2, Left: 4} }
		var seen []int

		taken, err := notingStock(&seen).Provide(warehouse).Call(t.Context(), "tea", threeBoxes)

		assert.Must(t, err)
		assert.EqualSlices(t, taken, []bool{true})
		assert.EqualSlices(t, seen, []int{10, 4})
		assert.Equal(t, warehouse.stock["tea"].Left, 1)
	})
}

// writeWithoutFirstReply stores every write to tenBoxes, and loses the reply to the first.
func writeWithoutFirstReply(w *Warehouse, ctx context.Context, article string, read, next Stock) (Stock, error) {
	stored, err := w.Write(ctx, article, read, next)
	if read.Version == 1 {
		return Stock{}, &StockError{}
	}
	return stored, err
}

func TestTheStepRunsAgainAfterALostReply(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		warehouse := tenBoxes()
		var seen []int
		lossy := notingStock(&seen)
		lossy.Write = writeWithoutFirstReply

		taken, err := lossy.Provide(warehouse).Call(t.Context(), "tea", threeBoxes)

		assert.Must(t, err)
		assert.EqualSlices(t, taken, []bool{true})
		assert.EqualSlices(t, seen, []int{10, 7})
		assert.Equal(t, warehouse.stock["tea"].Left, 7)
	})
}

func TestAStepThatIgnoresIDsAppliesAnOrderTwice(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		warehouse := tenBoxes()
		forgetful := takeStock
		forgetful.Write = writeWithoutFirstReply
		forgetful.Step = func(s Stock, o Order) (Stock, bool, bool) {
			s.Left -= o.Take
			return s, true, true
		}

		_, err := forgetful.Provide(warehouse).Call(t.Context(), "tea", threeBoxes)

		assert.Must(t, err)
		assert.Equal(t, warehouse.stock["tea"].Left, 4)
	})
}

// timingOut returns a fold whose first write gets no reply. That write is passed to onItsWay, which decides when it arrives.
func timingOut(warehouse *Warehouse, onItsWay func(arrive func())) fold.Provided[string, Order, bool] {
	writes := 0
	slow := takeStock
	slow.Write = func(w *Warehouse, ctx context.Context, article string, read, next Stock) (Stock, error) {
		writes++
		if writes > 1 {
			return w.Write(ctx, article, read, next)
		}

		onItsWay(func() { _, _ = w.Write(ctx, article, read, next) })
		<-ctx.Done()
		return Stock{}, ctx.Err()
	}
	return slow.Provide(warehouse)
}

func TestATimeoutDuringAWriteHasAnUnknownOutcome(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		stock := timingOut(tenBoxes(), func(arrive func()) { arrive() })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		_, err := stock.Call(ctx, "tea", threeBoxes)

		failed, ok := errors.AsType[*fold.Error](err)
		assert.Equal(t, ok && failed.Unknown, true)
		assert.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

// callUntilKnown is the loop of the package comment.
func callUntilKnown(ctx context.Context, stock fold.Provided[string, Order, bool], orders []Order) ([]bool, error) {
	backoff := schedule.Exponential(100 * time.Millisecond).Jittered().And(schedule.Recurs(5))
	taken, err := schedule.Retry(ctx, backoff, func(ctx context.Context) ([]bool, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return stock.Call(ctx, "tea", orders)
	})
	return taken, err
}

func TestTheLoopAfterATimeoutAppliesAnOrderOnce(t *testing.T) {
	t.Parallel()
	tests := map[string]func(w *Warehouse, arrive func()){
		"the first write was applied":          func(_ *Warehouse, arrive func()) { arrive() },
		"it arrives just ahead of the new one": func(w *Warehouse, arrive func()) { w.rival = arrive },
		"it never arrives":                     func(*Warehouse, func()) {},
	}

	for name, deliver := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			warehouse := tenBoxes()
			stock := timingOut(warehouse, func(arrive func()) { deliver(warehouse, arrive) })

			taken, err := callUntilKnown(t.Context(), stock, threeBoxes)

			assert.Must(t, err)
			assert.EqualSlices(t, taken, []bool{true})
			assert.DeepEqual(t, warehouse.stock["tea"], Stock{Version: 2, Left: 7, Orders: []string{"o1"}})
		})
	}
}

func TestARejectedOrderIsAcceptedAfterADelivery(t *testing.T) {
	t.Parallel()
	warehouse := tenBoxes()
	stock := takeStock.Provide(warehouse)
	twelveBoxes := []Order{{ID: "o1", Article: "tea", Take: 12}}

	assert.EqualSlices(t, assert.Value(stock.Call(t.Context(), "tea", twelveBoxes)), []bool{false})

	warehouse.stock["tea"] = Stock{Version: 2, Left: 20}
	assert.EqualSlices(t, assert.Value(stock.Call(t.Context(), "tea", twelveBoxes)), []bool{true})
}

// balance is the account of the comment of Call.
type balance struct {
	cents int
	ids   []int
}

// post rejects an overdraft, and does not store that rejection.
func post(b balance, p payment) (next balance, accepted, changed bool) {
	switch {
	case slices.Contains(b.ids, p.id):
		return b, true, false
	case b.cents+p.cents < 0:
		return b, false, false
	}
	return balance{cents: b.cents + p.cents, ids: append(slices.Clip(b.ids), p.id)}, true, true
}

var depositWithdrawDeposit = []payment{{id: 1, cents: 5}, {id: 2, cents: -10}, {id: 3, cents: 10}}

func TestAWithdrawalIsNotAppliedBehindALaterDeposit(t *testing.T) {
	t.Parallel()
	account := &cell[balance]{repliesToLose: 1}

	_, err := onCell(post).Provide(account).Call(t.Context(), "k", depositWithdrawDeposit)

	failed, ok := errors.AsType[*fold.Error](err)
	assert.Equal(t, ok && failed.Unknown, true)
	assert.Equal(t, account.record.cents, 15)

	assert.EqualSlices(t, pay(t, account, post, depositWithdrawDeposit), []bool{true, true, true})
	assert.Equal(t, account.record.cents, 5)
}

func TestAWithdrawalAheadOfTheFirstChangeStaysRejected(t *testing.T) {
	t.Parallel()
	account := &cell[balance]{repliesToLose: 1}

	assert.EqualSlices(t, pay(t, account, post, depositWithdrawDeposit[1:]), []bool{false, true})
	assert.Equal(t, account.record.cents, 10)
}

func TestTheWithdrawalOfASeparateSubmitIsDecidedAgain(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		account := &cell[balance]{repliesToLose: 1}
		config := ferry.Config{Linger: arrange.Linger, Values: ferry.NoValues}
		lanes := ferry.PerKey(config, func(payment) string { return "k" }, onCell(post).Provide(account).Call)

		var calls []func()
		for _, p := range depositWithdrawDeposit {
			calls = append(calls, func() { assert.NoError(t, assert.Err(lanes.Submit(t.Context(), p))) })
		}
		arrange.OneBatch(t, calls...)
		assert.Must(t, lanes.Close(t.Context()))

		assert.EqualSlices(t, account.record.ids, []int{1, 3, 2})
	})
}

func TestAWithdrawalIsDecidedAgainIfARivalStoresTheDeposits(t *testing.T) {
	t.Parallel()
	account := &cell[balance]{}
	racing := onCell(post)
	racing.Write = func(c *cell[balance], ctx context.Context, key string, read, next balance) (balance, error) {
		if read.cents == 0 {
			c.record = balance{cents: 15, ids: []int{1, 3}}
			return balance{}, conflict
		}
		return c.write(ctx, key, read, next)
	}

	accepted, err := racing.Provide(account).Call(t.Context(), "k", depositWithdrawDeposit)

	assert.Must(t, err)
	assert.EqualSlices(t, accepted, []bool{true, true, true})
	assert.EqualSlices(t, account.record.ids, []int{1, 3, 2})
}

// tin is a record that counts its payments, with a window of 100.
type tin struct {
	payments int
	recent   fold.Recent[int, int]
}

func drop(t tin, p payment) (next tin, number int, changed bool) {
	number, found := t.recent.Find(p.id)
	if found {
		return t, number, false
	}

	t.payments++
	t.recent = t.recent.Add(p.id, t.payments, 100)
	return t, t.payments, true
}

func TestAWindowOf100HoldsABatchOf150UntilTheNextBatch(t *testing.T) {
	t.Parallel()
	c := &cell[tin]{repliesToLose: 1}

	pay(t, c, drop, cents(1, 150))
	assert.Equal(t, c.record.payments, 150)
	assert.Equal(t, len(c.record.recent.IDs()), 150)

	pay(t, c, drop, cents(151, 151))
	assert.Equal(t, len(c.record.recent.IDs()), 100)
}

func TestAWindowOf100ForgetsABatchWhile100OthersArrive(t *testing.T) {
	t.Parallel()
	c := &cell[tin]{repliesToLose: 1}
	overtaken := onCell(drop)
	overtaken.Read = func(c *cell[tin], ctx context.Context, key string) (tin, error) {
		if c.record.payments == 1 {
			pay(t, c, drop, cents(2, 101))
		}
		return c.read(ctx, key)
	}

	_, err := overtaken.Provide(c).Call(t.Context(), "k", cents(1, 1))

	assert.Must(t, err)
	assert.Equal(t, c.record.payments, 102)
}
