package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// These tests wait in real time, for the backoff of the SDK's retries and of throttle.Retry.

type lanes = *ferry.Ferry[string, posting, outbox.Outcome[line]]

func newLanes(t *testing.T, write outbox.Pipeline[account, posting, line], ledger *table) lanes {
	l := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, posting.key, write.Provide(ledger).Call)
	t.Cleanup(func() { must(t, l.Close(context.Background())) })
	return l
}

// deposits returns n postings of one cent to the account ann.
func deposits(n int, memo string) (all []posting) {
	for i := range n {
		all = append(all, posting{Account: "ann", ID: fmt.Sprint("p", i), Cents: 1, Memo: memo})
	}
	return all
}

// assertBooked checks that the account ann consists of these deposits, each with its row, and that nothing is pending.
func assertBooked(t *testing.T, ledger *table, booked []posting) {
	t.Helper()
	record, err := write.Fold.Read(ledger, t.Context(), "ann")
	must(t, err)
	wantEqual(t, record.State, account{Balance: int64(len(booked)), Lines: int64(len(booked))})
	wantSlice(t, pendingKeys(t, ledger), nil)

	for i, p := range booked {
		rows, err := ledger.Find(t.Context(), "ann", []string{p.ID})
		must(t, err)
		row := rows[p.ID]
		if row != (line{Number: int64(i + 1), Cents: 1, Balance: int64(i + 1), Memo: p.Memo}) {
			t.Errorf("%s: got line %d with the balance %d, want line %d of the posting", p.ID, row.Number, row.Balance, i+1)
		}
	}
}

// sweep runs a sweeper until it has cleared a key.
func sweep(t *testing.T, ledger *table) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	sweeper := outbox.NewSweeper(write, ledger)
	sweeper.OnVisit = func(_ string, left projected.Projection[string], err error) {
		if len(left) == 0 && err == nil {
			cancel()
		}
	}
	wantError(t, sweeper.Run(ctx), context.Canceled)
}

// loseFirstSwap returns a client that loses the reply to its first Swap, and the statuses of the copies of that request.
func loseFirstSwap(t *testing.T, direct *table) (ledger *table, statuses func() []int) {
	var mu sync.Mutex
	var token string
	var seen []int
	ledger = behindProxy(t, direct, func(x *exchange) {
		mu.Lock()
		defer mu.Unlock()

		status, output := x.forward(nil)
		if x.isSwap() && token == "" {
			token = x.input.Item["etag"].S
			seen = append(seen, status)
			x.drop()
		}
		if x.isSwap() && token == x.input.Item["etag"].S {
			seen = append(seen, status)
		}
		x.reply(status, output)
	})
	return ledger, func() []int {
		mu.Lock()
		defer mu.Unlock()
		return seen
	}
}

func TestResentSwapIsBookedOnce(t *testing.T) {
	t.Parallel()
	direct, all := newTable(t), deposits(2, "")

	for i, p := range all { // The first creates the record, and the second replaces it.
		ledger, statuses := loseFirstSwap(t, direct)
		outcome, err := newLanes(t, write, ledger).Submit(t.Context(), p)
		must(t, err)
		wantSlice(t, statuses(), []int{http.StatusOK, http.StatusBadRequest})
		wantEqual(t, outcome.Status, projected.Projected)
		wantEqual(t, outcome.Result.Row.Balance, int64(i+1))
	}
	assertBooked(t, direct, all)
}

// Without a retry of the pipeline, the caller gets the conflict between the two copies of its own write.
func TestResentSwapIsNeverCalledUnwritten(t *testing.T) {
	t.Parallel()
	direct, all := newTable(t), deposits(1, "")
	ledger, statuses := loseFirstSwap(t, direct)
	l := newLanes(t, outbox.New(posting.id, post, outbox.Config{Retry: schedule.Recurs(0)}), ledger)

	_, err := l.Submit(t.Context(), all[0])
	wantSlice(t, statuses(), []int{http.StatusOK, http.StatusBadRequest})
	wantError(t, err, backends.ErrConflict)
	wantEqual(t, failure.IsNotWritten(err), false)
	wantEqual(t, failure.IsPermanent(err), false)

	outcome, err := l.Submit(t.Context(), all[0])
	must(t, err)
	wantEqual(t, outcome.Result.Duplicate, true)
	assertBooked(t, direct, all)
}

func TestThrottledRowsWaitAlone(t *testing.T) {
	t.Parallel()
	direct, all := newTable(t), deposits(insertsAtOnce, secret) // Further rows could come after Insert has stopped.
	throttled := map[string]bool{"p2": true, "p5": true}

	var throttling atomic.Bool
	var written atomic.Int64
	throttling.Store(true)
	ledger := behindProxy(t, direct, func(x *exchange) {
		if x.isInsert() && throttling.Load() && throttled[x.rowID()] {
			x.fail(http.StatusBadRequest, "ProvisionedThroughputExceededException")
			return
		}
		if x.isInsert() {
			written.Add(1)
		}
		x.pass()
	})

	outcomes, err := write.Provide(ledger).Call(t.Context(), "ann", all)
	must(t, err)
	for i, outcome := range outcomes {
		if !throttled[all[i].ID] {
			wantEqual(t, outcome.Status, projected.Projected)
			continue
		}
		wantEqual(t, outcome.Status, projected.Committed)
		assertCause[*types.ProvisionedThroughputExceededException](t, outcome.Err)
	}
	wantSlice(t, pendingKeys(t, direct), []string{"ann"})

	throttling.Store(false)
	sweep(t, ledger)
	assertBooked(t, direct, all)
	wantEqual(t, written.Load(), int64(len(all)))
}

func TestOutageOfLargeRows(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		config outbox.Config
		fit    int
	}{
		{"the bound of the outbox", config, 2},
		{"the limit of an item", outbox.Config{MaxBytes: 1 << 20}, 3},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			direct := newTable(t)
			all := deposits(test.fit+1, secret+strings.Repeat("x", 100<<10))
			last := all[test.fit]

			var down atomic.Bool
			down.Store(true)
			ledger := behindProxy(t, direct, func(x *exchange) {
				if x.isInsert() && down.Load() {
					x.fail(http.StatusInternalServerError, "InternalServerError")
					return
				}
				x.pass()
			})
			l := newLanes(t, outbox.New(posting.id, post, test.config), ledger)

			for _, p := range all[:test.fit] {
				outcome, err := l.Submit(t.Context(), p)
				must(t, err)
				wantEqual(t, outcome.Status, projected.Committed)
			}
			_, err := l.Submit(t.Context(), last)
			wantError(t, err, outbox.ErrFull)
			assertCause[*types.InternalServerError](t, err)
			wantEqual(t, failure.IsNotWritten(err), true)

			down.Store(false)
			outcome, err := l.Submit(t.Context(), last)
			must(t, err)
			wantEqual(t, outcome.Status, projected.Projected)
			assertBooked(t, direct, all)
		})
	}
}

// assertCause checks that err is transient, wraps an E of the SDK, and has no payload.
func assertCause[E error](t *testing.T, err error) {
	t.Helper()
	if _, ok := errors.AsType[E](err); !ok || failure.IsPermanent(err) || strings.Contains(err.Error(), secret) {
		t.Errorf("got the error %.500v, want a transient one without a payload that wraps a %T", err, *new(E))
	}
}

func TestBadPostingsFailAlone(t *testing.T) {
	t.Parallel()
	ledger, good := newTable(t), deposits(2, "")
	all := []posting{
		good[0],
		{Account: "ann", ID: strings.Repeat("x", maxID+1), Cents: 1},
		{Account: "ann", ID: "\xff", Cents: 1},
		{Account: "ann", ID: "large", Cents: 1, Memo: strings.Repeat(secret, 100<<10)},
		{Account: strings.Repeat("x", maxKey+1), ID: "p0", Cents: 1},
		good[1],
	}

	_, errs := newLanes(t, write, ledger).SubmitAll(t.Context(), all)
	must(t, errs[0])
	assertPermanent(t, errs[1], backends.ErrTooLarge)
	assertPermanent(t, errs[2], backends.ErrInvalid)
	assertPermanent(t, errs[3], backends.ErrTooLarge)
	assertPermanent(t, errs[4], backends.ErrTooLarge)
	must(t, errs[5])
	assertBooked(t, ledger, good)
}

func TestPostingsWithoutAnIDAreRejected(t *testing.T) {
	t.Parallel()
	ledger, good := newTable(t), deposits(1, "")
	all := []posting{{Account: "ann", Cents: 500}, good[0], {Account: "ann", Cents: 700}}

	outcomes, errs := newLanes(t, write, ledger).SubmitAll(t.Context(), all)
	must(t, errors.Join(errs...))
	wantError(t, outcomes[0].Result.Rejection, errNoID)
	wantError(t, outcomes[2].Result.Rejection, errNoID)
	assertBooked(t, ledger, good)
}

func TestEmptyAccount(t *testing.T) {
	t.Parallel()
	l := newLanes(t, write, newTable(t))
	for _, duplicate := range []bool{false, true} {
		outcome, err := l.Submit(t.Context(), posting{ID: "p", Cents: 7})
		must(t, err)
		wantEqual(t, outcome.Status, projected.Projected)
		wantEqual(t, outcome.Result.Row, line{Number: 1, Cents: 7, Balance: 7})
		wantEqual(t, outcome.Result.Duplicate, duplicate)
	}
}
