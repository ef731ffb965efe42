package outbox_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	syncatomic "sync/atomic"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// These tests run the worked examples of the package's comments and of docs/outbox.md, with the same numbers.

func balanceOf(t *testing.T, wallets openLedger) int {
	t.Helper()
	return assert.Value(wallets.State(t.Context(), "k")).Cents
}

func TestAStepRunsTwiceAfterAConflict(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		processB := newLedger(t, newTable(), outbox.Config{})
		processB.mustCall(Payment{ID: "opening", Cents: 100})

		var seenByA []int
		processA := processB
		processA.write = outbox.New(Payment.Ident, func(a Account, p Payment) (Account, Receipt, error) {
			seenByA = append(seenByA, a.Cents)
			if len(seenByA) == 1 {
				processB.mustCall(Payment{ID: "b", Cents: 20})
			}
			return outboxtest.Book(a, p)
		}, outbox.Config{})

		processA.mustCall(Payment{ID: "a", Cents: 5})

		assert.EqualSlices(t, seenByA, []int{100, 120})
		assert.Equal(t, processA.record().State.Cents, 125)
	})
}

// submitWithRetries has the loop of the package comment.
func submitWithRetries(ctx context.Context, wallets openLedger, deposit Payment) (Outcome, error) {
	backoff := schedule.Exponential(100 * time.Millisecond).Jittered().And(schedule.Recurs(4))

	outcome, err := schedule.Retry(ctx, backoff, func(ctx context.Context) (outbox.Outcome[Receipt], error) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()

		return wallets.Submit(ctx, deposit) // The ID is the same in every attempt.
	})
	return outcome, err
}

// slowFirstSwap stores its first record at once, and answers only after a delay.
type slowFirstSwap struct {
	*table
	delay  time.Duration
	called syncatomic.Bool
}

func (s *slowFirstSwap) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	next, err := s.table.Swap(ctx, key, token, body, pending)
	if !s.called.Swap(true) {
		time.Sleep(s.delay)
	}
	return next, err
}

func TestARetryAfterATimeoutBooksOnce(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		slow := &slowFirstSwap{table: newTable(), delay: 7 * time.Second}
		wallets := newLedger(t, slow, outbox.Config{}).open(outbox.Options{})

		outcome, err := submitWithRetries(t.Context(), wallets, Payment{ID: "a", Cents: 5})

		assert.Must(t, err)
		assert.Equal(t, outcome.Result.Duplicate, true)
		assert.Equal(t, balanceOf(t, wallets), 5)
	})
}

func TestAnInputCanBeStoredAlthoughAllFiveAttemptsTimeOut(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		slow := &slowFirstSwap{table: newTable(), delay: 29 * time.Second}
		wallets := newLedger(t, slow, outbox.Config{}).open(outbox.Options{})

		began := time.Now()
		_, err := submitWithRetries(t.Context(), wallets, Payment{ID: "a", Cents: 5})

		assert.ErrorIs(t, err, context.DeadlineExceeded)
		assert.Equal(t, int(time.Since(began)/(5*time.Second)), 5)
		assert.Equal(t, balanceOf(t, wallets), 5)
	})
}

func TestAReusedIDGetsTheFirstReceipt(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		wallets := newLedger(t, newTable(), outbox.Config{}).open(outbox.Options{})
		assert.Value(wallets.Submit(t.Context(), Payment{ID: "a", Cents: 5}))

		reused := assert.Value(wallets.Submit(t.Context(), Payment{ID: "a", Cents: 900})).Result

		assert.Equal(t, reused.Duplicate, true)
		assert.Equal(t, reused.Row.Payment.Cents, 5)
		assert.Equal(t, balanceOf(t, wallets), 5)
	})
}

func TestOnlySubmitInOrderRejectsTheSameLineInASecondImport(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		wallets := newLedger(t, newTable(), outbox.Config{}).open(lingering)
		file := []Payment{{ID: "withdrawal", Cents: -10}, {ID: "deposit", Cents: 10}}

		for range 2 {
			outcomes, errs := wallets.SubmitInOrder(t.Context(), file)
			assert.Must(t, errors.Join(errs...))
			assert.ErrorIs(t, outcomes[0].Result.Rejection, outboxtest.ErrOverdrawn)
			assert.Equal(t, balanceOf(t, wallets), 10)
		}

		outcomes, errs := wallets.SubmitAll(t.Context(), file)
		assert.Must(t, errors.Join(errs...))
		assert.NoError(t, outcomes[0].Result.Rejection)
		assert.Equal(t, balanceOf(t, wallets), 0)
	})
}

func TestAThousandRowsWaitUntilTheSweeperInsertsThem(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var rowsDown syncatomic.Bool
		table := newTable()
		table.rowFault = func(Entry) error { return errorIf(rowsDown.Load()) }
		wallets := newLedger(t, table, outbox.Config{}).open(lingering)

		rowsDown.Store(true)
		outcomes, errs := wallets.SubmitAll(t.Context(), payments(0, 1000))
		assert.Must(t, errors.Join(errs...))
		assert.Equal(t, outcomes[999].Status, projected.Committed)
		assert.ErrorIs(t, outcomes[999].Err, errDown)

		_, found, err := wallets.Lookup(t.Context(), "k", "id-0999")
		assert.Must(t, err)
		assert.Equal(t, found, true)

		_, err = wallets.Submit(t.Context(), Payment{ID: "one more"})
		assert.ErrorIs(t, err, outbox.ErrFull)

		rowsDown.Store(false)
		time.Sleep(time.Minute)
		rows := assert.Value(table.Find(t.Context(), "k", []string{"id-0000", "id-0999"}))
		assert.Equal(t, len(rows), 2)
	})
}

func TestAWindowOfAThousandRemembersTenSecondsOfAHundredInputs(t *testing.T) {
	t.Parallel()
	l := newLedger(t, newTable(), outbox.Config{Window: 1000})
	first := payments(0, 1)[0]

	for second := range 15 {
		l.mustCall(payments(100*second, 100*(second+1))...)

		if second < 10 {
			assert.Equal(t, l.mustCall(first)[0].Result.Duplicate, true)
		}
	}

	assert.Equal(t, l.mustCall(first)[0].Result.Duplicate, false)
	assert.Equal(t, l.record().State.Cents, 1501)
}

func TestAnOldAccountNeedsStartFromForItsWithdrawal(t *testing.T) {
	t.Parallel()
	l := newLedger(t, newTable(), outbox.Config{})
	assert.ErrorIs(t, l.mustCall(Payment{ID: "a", Cents: -700})[0].Result.Rejection, outboxtest.ErrOverdrawn)

	l.write = outbox.StartFrom(l.write, func(context.Context, string) (Account, error) { return Account{Cents: 1000}, nil })
	assert.Equal(t, l.mustCall(Payment{ID: "a", Cents: -700})[0].Result.Row.After.Cents, 300)
}

func TestAFullBatchTakesNineRequestsOnAnAtomicTable(t *testing.T) {
	t.Parallel()
	l, tx := newTxLedger(t, outbox.Config{})

	l.mustCall(payments(1, 257)...)

	assert.Equal(t, tx.takeRequests(), "get find find find swap insert insert insert swap")
}

// rateOfAPool returns the inputs a second of 300 workers on one key, if each request takes 10 ms.
func rateOfAPool(t *testing.T, config outbox.Config, lanes ferry.Config, measured time.Duration) int {
	own := newTable()
	own.latency = 10 * time.Millisecond

	wallets := newLedger(t, outbox.Atomic(own, own.commitAtOnce), config).open(outbox.Options{Lanes: lanes, SweepEvery: time.Hour})

	var answered syncatomic.Int64
	var stopped syncatomic.Bool
	var workers sync.WaitGroup
	for worker := range 300 {
		workers.Go(func() {
			for n := 0; !stopped.Load(); n++ {
				time.Sleep(time.Duration(1 + worker)) // Without this, Go's scheduler decides who catches a batch that is just starting.

				_, err := wallets.Submit(t.Context(), Payment{ID: fmt.Sprint(worker, "/", n), Cents: 1})
				assert.NoError(t, err)
				answered.Add(1)
			}
		})
	}

	time.Sleep(121 * time.Millisecond)
	before := answered.Load()
	time.Sleep(measured)
	after := answered.Load()

	stopped.Store(true)
	workers.Wait()
	return int(float64(after-before) / measured.Seconds())
}

func TestTheRatesThatDependOnMaxRequest(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		config outbox.Config
		lanes  ferry.Config
		want   int
	}{
		"the defaults":               {want: 2500},
		"MaxBatch 100":               {lanes: ferry.Config{MaxBatch: 100}, want: 3300},
		"MaxBatch 100 and a cache":   {config: outbox.Config{CacheBytes: 1 << 20}, lanes: ferry.Config{MaxBatch: 100}, want: 10_000},
		"MaxRequest 256":             {config: outbox.Config{MaxRequest: 256}, want: 5000},
		"MaxRequest 256 and a cache": {config: outbox.Config{MaxRequest: 256, CacheBytes: 1 << 20}, want: 15_000},
	}

	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			got := rateOfAPool(t, test.config, test.lanes, 360*time.Millisecond)

			if got < test.want*9/10 || got > test.want*11/10 {
				t.Errorf("got %d inputs a second, want about %d", got, test.want)
			}
		})
	}
}

func TestVerySmallBatchesCostMoreThanTheTransactionSaves(t *testing.T) {
	t.Parallel()

	for size, wantPercent := range map[int]int{25: 11, 5: 29} {
		assert.RunInBubble(t, fmt.Sprint(size), func(t *testing.T) {
			const measured = 3840 * time.Millisecond // Each of the four runs repeats itself within this time.
			config := outbox.Config{MaxRequest: size}

			large := rateOfAPool(t, config, ferry.Config{}, measured)
			small := rateOfAPool(t, config, ferry.Config{MaxBatch: size}, measured)

			percent := 100 * (large - small) / large
			if percent < wantPercent-4 || percent > wantPercent+4 {
				t.Errorf("the rate falls by %d %%, want about %d", percent, wantPercent)
			}
		})
	}
}

// storeroom is the state of the examples of careless steps.
type storeroom struct {
	Stock   map[string]int
	Renewal time.Time
}

// purchase takes Count pieces of tea. If it points to an amount, the step subtracts a fee there.
type purchase struct {
	ID    string
	Count int
	Cents *int
}

func (p purchase) id() string { return p.ID }

// sellCarelessly changes its map before it rejects, and writes through its input. Its row is the amount after the fee.
func sellCarelessly(s storeroom, p purchase) (next storeroom, cents int, rejection error) {
	s.Stock["tea"] -= p.Count
	if s.Stock["tea"] < 0 {
		return s, 0, errors.New("out of stock")
	}

	if p.Cents != nil {
		*p.Cents -= 3
		cents = *p.Cents
	}
	return s, cents, nil
}

// sellFromFive applies one batch to a stock of 5, and returns its outcomes and the stock that is stored.
func sellFromFive(t *testing.T, config outbox.Config, batch ...purchase) ([]outbox.Outcome[int], int) {
	table := outbox.InMemory[int]()

	deliver := func(storeroom, purchase) (storeroom, int, error) {
		return storeroom{Stock: map[string]int{"tea": 5}}, 0, nil
	}
	assert.Value(outbox.New(purchase.id, deliver, config).Provide(table).Call(t.Context(), "k", []purchase{{ID: "delivery"}}))

	write := outbox.New(purchase.id, sellCarelessly, config)
	outcomes := assert.Value(write.Provide(table).Call(t.Context(), "k", batch))
	record := assert.Value(write.Fold.Read(table, t.Context(), "k"))
	return outcomes, record.State.Stock["tea"]
}

func TestARejectedOrderForTenDoesNotSpoilAnOrderForThree(t *testing.T) {
	t.Parallel()
	batch := []purchase{{ID: "a", Count: 10}, {ID: "b", Count: 3}}

	outcomes, stock := sellFromFive(t, outbox.Config{}, batch...)
	assert.ErrorContains(t, outcomes[0].Result.Rejection, "out of stock")
	assert.NoError(t, outcomes[1].Result.Rejection)
	assert.Equal(t, stock, 2)

	unprotected, _ := sellFromFive(t, outbox.Config{ChecksFirst: true}, batch...)
	assert.ErrorContains(t, unprotected[1].Result.Rejection, "out of stock")
}

func TestEachRunSubtractsAFeeThroughAnInputsPointer(t *testing.T) {
	t.Parallel()

	alone, _ := sellFromFive(t, outbox.Config{}, purchase{ID: "a", Cents: new(100)})
	assert.Equal(t, alone[0].Result.Row, 97)

	// The rejection changes the map, so this batch takes all three runs.
	beside, _ := sellFromFive(t, outbox.Config{}, purchase{ID: "a", Cents: new(100)}, purchase{ID: "b", Count: 10})
	assert.Equal(t, beside[0].Result.Row, 91)
}

func TestAStoredTimeForgetsItsZone(t *testing.T) {
	t.Parallel()
	berlin := assert.Value(time.LoadLocation("Europe/Berlin"))
	fourthOfMarch := time.Date(2026, time.March, 4, 9, 0, 0, 0, berlin)

	_, localOffset := fourthOfMarch.Local().Zone()
	if localOffset == 3600 {
		t.Skip("JSON gives a time the local zone if that has the same offset")
	}

	// The row is the hour of the renewal in Berlin.
	write := outbox.New(purchase.id, func(s storeroom, p purchase) (storeroom, int, error) {
		if p.ID == "subscribe" {
			s.Renewal = fourthOfMarch
		} else {
			s.Renewal = s.Renewal.AddDate(0, 1, 0)
		}
		return s, s.Renewal.In(berlin).Hour(), nil
	}, outbox.Config{})
	call := write.Provide(outbox.InMemory[int]()).Call

	together := assert.Value(call(t.Context(), "one batch", []purchase{{ID: "subscribe"}, {ID: "renew"}}))
	assert.Equal(t, together[1].Result.Row, 9)

	assert.Value(call(t.Context(), "two batches", []purchase{{ID: "subscribe"}}))
	later := assert.Value(call(t.Context(), "two batches", []purchase{{ID: "renew"}}))
	assert.Equal(t, later[0].Result.Row, 10)
}
