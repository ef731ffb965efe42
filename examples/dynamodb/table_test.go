package main

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

func TestKit(t *testing.T) {
	// Not parallel: moto serves one request at a time, and the kit has deadlines.
	newName(t)
	kit := sim.ForOutbox(newTable, config, lineOf)
	kit.Histories = 20
	kit.Test(t)
}

func lineOf(id string) line { return line{Number: 1, Cents: -2, Balance: 1<<62 + 3, Memo: id} }

func entriesOf(ids ...string) (entries []outbox.Entry[line]) {
	for _, id := range ids {
		entries = append(entries, outbox.Entry[line]{ID: id, Row: lineOf(id)})
	}
	return entries
}

func mustInsert(t *testing.T, ledger *table, key string, entries []outbox.Entry[line]) {
	t.Helper()
	for _, err := range ledger.Insert(t.Context(), key, entries) {
		must(t, err)
	}
}

func pendingKeys(t *testing.T, ledger *table) (keys []string) {
	t.Helper()
	for key, err := range ledger.PendingKeys(t.Context()) {
		must(t, err)
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys
}

// No read of moto is stale, so only the requests can show this.
func TestReadsAreConsistent(t *testing.T) {
	t.Parallel()
	var consistent atomic.Int64
	ledger := behindProxy(t, newTable(t), func(x *exchange) {
		if x.input.ConsistentRead {
			consistent.Add(1)
		}
		for _, request := range x.input.RequestItems {
			if request.ConsistentRead {
				consistent.Add(1)
			}
		}
		x.pass()
	})

	_, _, err := ledger.Get(t.Context(), "ann")
	must(t, err)
	must(t, errorOf(ledger.Find(t.Context(), "ann", []string{"p1"})))
	wantEqual(t, consistent.Load(), 2)
}

func TestInsertKeepsTheFirstRow(t *testing.T) {
	t.Parallel()
	ledger := newTable(t)
	mustInsert(t, ledger, "ann", entriesOf("p1"))
	mustInsert(t, ledger, "ann", []outbox.Entry[line]{{ID: "p1", Row: line{Memo: "second"}}})

	rows, err := ledger.Find(t.Context(), "ann", []string{"p1"})
	must(t, err)
	wantEqual(t, rows["p1"], lineOf("p1"))
}

func TestInsertBoundsItsConcurrency(t *testing.T) {
	t.Parallel()
	var running atomic.Int64
	ledger := behindProxy(t, newTable(t), func(x *exchange) {
		if n := running.Add(1); n > 8 {
			t.Errorf("got %d requests at once, want at most 8", n)
		}
		status, output := x.forward(nil)
		running.Add(-1)
		x.reply(status, output)
	})

	var ids []string
	for n := range 40 {
		ids = append(ids, fmt.Sprint(n))
	}
	mustInsert(t, ledger, "ann", entriesOf(ids...))
}

func TestFindFetchesUnprocessedKeys(t *testing.T) {
	t.Parallel()
	direct := newTable(t)
	mustInsert(t, direct, "ann", entriesOf("p1", "p2", "p3"))

	var requests atomic.Int64
	var failRest atomic.Bool
	ledger := behindProxy(t, direct, func(x *exchange) {
		requests.Add(1)
		keys := x.input.RequestItems[direct.name].Keys
		if failRest.Load() && len(keys) == 1 {
			x.fail(http.StatusBadRequest, "AccessDeniedException")
			return
		}

		status, output := x.forward(object{"RequestItems": object{direct.name: batch{Keys: keys[:1]}}})
		if len(keys) > 1 {
			output["UnprocessedKeys"] = object{direct.name: batch{Keys: keys[1:]}}
		}
		x.reply(status, output)
	})

	ids := []string{"p1", "absent", "p2", "p3"}
	rows, err := ledger.Find(t.Context(), "ann", ids)
	must(t, err)
	wantSlice(t, slices.Sorted(maps.Keys(rows)), []string{"p1", "p2", "p3"})
	wantEqual(t, requests.Load(), 4)

	failRest.Store(true)
	if rows, err := ledger.Find(t.Context(), "ann", ids); err == nil {
		t.Errorf("got %d rows and no error, although one ID had no answer", len(rows))
	}
}

func TestPendingKeysReadsEveryPage(t *testing.T) {
	t.Parallel()
	direct := newTable(t)
	for _, key := range []string{"", "ann", "bob", "cy", "done"} {
		must(t, errorOf(direct.Swap(t.Context(), key, "", []byte("{}"), key != "done")))
	}
	mustInsert(t, direct, "done", entriesOf("p1"))

	var pages atomic.Int64
	var hidden atomic.Value
	ledger := behindProxy(t, direct, func(x *exchange) {
		status, output := x.forward(object{"Limit": 1})
		switch pages.Add(1) {
		case 2: // This page is empty, and its item comes with the next.
			hidden.Store(output["Items"])
			output["Items"] = []any{}
		case 3:
			output["Items"] = append(hidden.Load().([]any), output["Items"].([]any)...)
		}
		x.reply(status, output)
	})

	wantSlice(t, pendingKeys(t, ledger), []string{"", "ann", "bob", "cy"})
	if pages.Load() < 4 {
		t.Errorf("got %d pages, want one per key", pages.Load())
	}
}

func TestEveryRequestTimesOut(t *testing.T) {
	t.Parallel()
	ledger := behindProxy(t, newTable(t), (*exchange).hang)
	ledger.timeout = 10 * time.Millisecond
	ctx := t.Context()

	_, _, err := ledger.Get(ctx, "ann")
	errs := []error{
		err,
		errorOf(ledger.Swap(ctx, "ann", "", []byte("{}"), false)),
		ledger.Insert(ctx, "ann", entriesOf("p1"))[0],
		errorOf(ledger.Find(ctx, "ann", []string{"p1"})),
	}
	for _, err := range ledger.PendingKeys(ctx) {
		errs = append(errs, err)
	}

	wantEqual(t, len(errs), 5)
	for _, err := range errs {
		wantError(t, err, context.DeadlineExceeded)
		wantEqual(t, failure.IsPermanent(err), false)
	}
}

const secret = "secret"

func assertPermanent(t *testing.T, got, want error) {
	t.Helper()
	wantError(t, got, want)
	wantEqual(t, failure.IsPermanent(got), true)
	if got != nil && strings.Contains(got.Error(), secret) {
		t.Errorf("the error has a payload: %.200s", got)
	}
}

func TestLimits(t *testing.T) {
	t.Parallel()
	ledger, ctx := newTable(t), t.Context()
	sized := func(n int) string { return secret + strings.Repeat("x", n-len(secret)) }

	key, id := sized(maxKey), sized(maxID)
	token, err := ledger.Swap(ctx, key, "", []byte(sized(maxBody)), true)
	must(t, err)
	mustInsert(t, ledger, key, entriesOf(id))
	rows, err := ledger.Find(ctx, key, []string{id})
	must(t, err)
	wantEqual(t, len(rows), 1)

	assertPermanent(t, errorOf(ledger.Swap(ctx, key, token, []byte(sized(maxBody+1)), true)), backends.ErrTooLarge)
	for suffix, want := range map[string]error{"xx": backends.ErrTooLarge, "\xff": backends.ErrInvalid} {
		badKey, badID := sized(maxKey-1)+suffix, sized(maxID-1)+suffix
		_, _, err := ledger.Get(ctx, badKey)
		assertPermanent(t, err, want)
		assertPermanent(t, errorOf(ledger.Find(ctx, key, []string{"p1", badID, "p2"})), want)
		assertPermanent(t, ledger.Insert(ctx, key, entriesOf(badID))[0], want)
	}
}

func TestDamagedItemsAreReported(t *testing.T) {
	t.Parallel()
	ledger, ctx := newTable(t), t.Context()
	record, row := encodeRecord("ann", "token", []byte(secret), false), encodeRow("ann", entriesOf("p1")[0])
	delete(record, "etag")
	row["cents"] = text(secret)
	for _, damaged := range []item{record, row} {
		must(t, errorOf(ledger.client.PutItem(ctx, &dynamodb.PutItemInput{TableName: &ledger.name, Item: damaged})))
	}

	_, _, err := ledger.Get(ctx, "ann")
	assertPermanent(t, err, backends.ErrUndecodable)
	assertPermanent(t, errorOf(ledger.Find(ctx, "ann", []string{"p1"})), backends.ErrUndecodable)
}
