package apitest_test

import (
	"context"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// readToken is the mistake: it fetches the token of a write afterwards.
func readToken(ctx context.Context, table outbox.Table[payment], key string) (string, error) {
	for range 20 { // Each call gives the kit's second writer more time, which it may need on a busy machine.
		_ = ctx.Err()
	}
	_, token, err := table.Get(ctx, key)
	return token, err
}

type rereadsToken struct{ outbox.Table[payment] }

func (r rereadsToken) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	if _, err := r.Table.Swap(ctx, key, token, body, pending); err != nil {
		return "", err
	}
	return readToken(ctx, r.Table, key)
}

func withRereadingSwap(*testing.T) outbox.Table[payment] { return rereadsToken{newSixRequests("")} }

func withRereadingCommit(*testing.T) outbox.Table[payment] {
	table := newSixRequests("")
	return outbox.Atomic(table, func(ctx context.Context, key, token string, body []byte, entries []outbox.Entry[payment]) (string, error) {
		if _, err := table.commit(ctx, key, token, body, entries); err != nil {
			return "", err
		}
		return readToken(ctx, table, key)
	})
}

func testRereadingTable(open func(*testing.T) outbox.Table[payment]) func(*testing.T) {
	kit := sim.ForOutbox(open, outbox.Config{}, func(id string) payment { return payment{Note: id} })
	kit.VirtualTime, kit.Histories = true, 1
	return kit.Test
}

func testRereadingFold(t *testing.T) {
	step := func(ids []string, id string) ([]string, payment, error) {
		return append(slices.Clip(ids), id), payment{}, nil
	}

	kit := sim.ForFold(outbox.New(func(id string) string { return id }, step, outbox.Config{}).Fold)
	kit.Open = withRereadingSwap
	kit.Failure = func() error { return backends.ErrRefused }
	kit.VirtualTime, kit.Histories = true, 1
	kit.Key = strconv.Itoa
	kit.Input = func(_ string, n int) string { return strconv.Itoa(n) }
	kit.Log = func(record outbox.Record[[]string, payment]) []string { return record.State }
	kit.Test(t)
}

// Only this law's subtest runs, because concurrent writers now and then meet the mistake first.
func TestATokenFromALaterReadFails(t *testing.T) {
	t.Parallel()
	const law = "a commit returns its own fence"

	for name, test := range map[string]struct {
		run    func(*testing.T)
		parent string
	}{
		"Swap":   {run: testRereadingTable(withRereadingSwap)},
		"Atomic": {run: testRereadingTable(withRereadingCommit), parent: "six requests/"},
		"fold":   {run: testRereadingFold},
	} {
		t.Run(name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				test.run(t)
				return
			}

			t.Parallel()
			mustGoRed(t, t.Name(), strings.ReplaceAll(test.parent+law, " ", "_"), law, isFailing+"=1")
		})
	}
}
