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

	"github.com/goferry/goferry/outbox"
)

const overCapacity = "ProvisionedThroughputExceededException"

func openLedger(t *testing.T, ledger *table) *outbox.Outbox[account, posting, line] {
	t.Helper()
	accounts, err := outbox.Open(write, ledger, posting.key, outbox.Options{})
	must(t, err)
	t.Cleanup(func() { must(t, accounts.Close(context.Background())) })
	return accounts
}

func TestRetryAndNotTheSDKResendsEveryThrottledRequest(t *testing.T) {
	t.Parallel()
	for _, code := range []string{overCapacity, "RequestLimitExceeded", "ThrottlingException"} {
		t.Run(code, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int64
			ledger := behindProxy(t, newTable(t), func(x *exchange) {
				if attempt := x.r.Header.Get("Amz-Sdk-Request"); !strings.Contains(attempt, "attempt=1;") {
					t.Errorf("%s: got %q, want the SDK's first attempt", x.operation, attempt)
				}
				if requests.Add(1)%2 == 1 {
					x.fail(http.StatusBadRequest, code)
					return
				}
				x.pass()
			})

			must(t, errorOf(ledger.Swap(t.Context(), "ann", "", []byte("{}"), true)))
			mustInsert(t, ledger, "ann", entriesOf("p1"))
			wantSlice(t, pendingKeys(t, ledger), []string{"ann"})

			body, _, err := ledger.Get(t.Context(), "ann")
			must(t, err)
			wantEqual(t, string(body), "{}")

			rows, err := ledger.Find(t.Context(), "ann", []string{"p1"})
			must(t, err)
			wantEqual(t, rows["p1"], lineOf("p1"))
			wantEqual(t, requests.Load(), 10)
		})
	}
}

func TestAThrottleAfterALostReplyIsBookedOnce(t *testing.T) {
	t.Parallel()
	direct, all := newTable(t), deposits(1, "")

	var swaps atomic.Int64
	ledger := behindProxy(t, direct, func(x *exchange) {
		if !x.isSwap() {
			x.pass()
			return
		}

		switch swaps.Add(1) {
		case 1:
			x.forward(nil)
			x.drop()
		case 2:
			x.fail(http.StatusBadRequest, overCapacity)
		default:
			x.pass()
		}
	})

	must(t, errorOf(newLanes(t, write, ledger).Submit(t.Context(), all[0])))
	assertBooked(t, direct, all)
}

// capacity throttles as a provisioned table does. Each item takes a unit. A batch gets the items for which there are
// units, and fails only if there is none.
//
// Units return after a number of refusals and not with time, so that a slow emulator is throttled as much as a fast one.
type capacity struct {
	table string

	mu      sync.Mutex
	units   int
	refused int
	partial int
}

// take returns how many of the wanted units a request gets.
func (c *capacity) take(wanted int) int {
	const refusalsPerRefill, refill = 2, 3

	c.mu.Lock()
	defer c.mu.Unlock()

	granted := min(wanted, c.units)
	c.units -= granted

	switch {
	case granted == 0:
		c.refused++
		if c.refused%refusalsPerRefill == 0 {
			c.units = refill
		}
	case granted < wanted:
		c.partial++
	}
	return granted
}

func (c *capacity) handle(x *exchange) {
	keys := x.input.RequestItems[c.table].Keys
	granted := c.take(max(len(keys), 1))

	switch {
	case granted == 0:
		x.fail(http.StatusBadRequest, overCapacity)
	case granted < len(keys):
		status, output := x.forward(object{"RequestItems": object{c.table: batch{Keys: keys[:granted]}}})
		output["UnprocessedKeys"] = object{c.table: batch{Keys: keys[granted:]}}
		x.reply(status, output)
	default:
		x.pass()
	}
}

func TestAJobBeyondTheCapacityIsBookedOnce(t *testing.T) {
	t.Parallel()
	const owners, perOwner = 6, 6

	direct := newTable(t)
	limit := &capacity{table: direct.name}
	accounts := openLedger(t, behindProxy(t, direct, limit.handle))

	var job []posting
	for n := range owners * perOwner {
		job = append(job, posting{Account: fmt.Sprint("owner", n/perOwner), ID: fmt.Sprint("p", n), Cents: 1})
	}

	for _, duplicate := range []bool{false, true} {
		outcomes, errs := accounts.SubmitAll(t.Context(), job)
		must(t, errors.Join(errs...))

		for n, outcome := range outcomes {
			wantEqual(t, outcome.Result.Row.Balance, int64(n%perOwner+1))
			wantEqual(t, outcome.Result.Duplicate, duplicate)
		}
	}

	limit.mu.Lock()
	defer limit.mu.Unlock()
	if limit.refused == 0 || limit.partial == 0 {
		t.Errorf("got %d refusals and %d partial replies, want some of each", limit.refused, limit.partial)
	}
}
