package apitest_test

import (
	"context"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// wrongWhenShared returns a table that makes its mistake only in a commit that overlaps another.
func wrongWhenShared(mistake string) outbox.Table[payment] {
	table := newSixRequests("")
	turn := make(chan struct{}, 1)
	var running atomic.Int64

	return outbox.Atomic(table, func(ctx context.Context, key, token string, body []byte, entries []outbox.Entry[payment]) (string, error) {
		overlaps := running.Add(1) > 1
		defer running.Add(-1)
		time.Sleep(time.Millisecond)

		turn <- struct{}{}
		defer func() { <-turn }()

		if overlaps {
			table.mistake = mistake
			defer func() { table.mistake = "" }()
		}
		return table.commit(ctx, key, token, body, entries)
	})
}

func TestMistakesInASharedStatementAreNamed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the kit several times")
	}

	for mistake, want := range map[string]string{
		commitUsesOtherKey:   "One call succeeded, and the table lacks row 1",
		commitDropsField:     "One call stores a row differently",
		commitSkipsRows:      "One call succeeded although its ID had a row",
		commitIgnoresToken:   "One call succeeded although the token was stale",
		commitInsertsIfStale: "One call inserted rows although",
	} {
		t.Run(mistake, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				open := func(*testing.T) outbox.Table[payment] { return wrongWhenShared(mistake) }
				kit := sim.ForOutbox(open, outbox.Config{}, func(id string) payment { return payment{Note: id, Cents: 1} })
				kit.VirtualTime, kit.Histories = true, 20
				kit.Test(t)
				return
			}

			t.Parallel()
			if said, err := failElsewhere(t); err == nil || !strings.Contains(said, want) {
				t.Errorf("got %v, want a failure with %q:\n%s", err, want, said)
			}
		})
	}
}
