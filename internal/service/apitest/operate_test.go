package apitest_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

// promptly covers a scan, and the wait of a process for a checkpoint that another has just written.
const promptly = 6 * time.Second

// Law PromptRepairs: an operator's action takes effect without waiting for the backoff of the failed
// entry, which grows to a minute. It does so whenever it comes, and whichever process has failed.
func TestOperatorActionsEndTheBackoff(t *testing.T) {
	t.Parallel()

	type viewOf = func(string, func(context.Context, Entry) error) goferry.View[Event]

	for name, view := range map[string]viewOf{"subscription": goferry.Subscription[Event], "awaited": awaitedOf, "batch": batchOf} {
		actions := []string{"discard", "retry"}
		if name == "subscription" { // Messages do not depend on the view.
			actions = append(actions, "reject")
		}

		for _, action := range actions {
			t.Run(name+"/"+action, func(t *testing.T) {
				withMemoryDB(t, func(t *testing.T, db goferry.DB) { unblock(t, db, view, action) })
			})
		}
	}
}

func awaitedOf(name string, handle func(context.Context, Entry) error) goferry.View[Event] {
	return goferry.AwaitedView(name, oneByOne(handle))
}

func batchOf(name string, handle func(context.Context, Entry) error) goferry.View[Event] {
	return goferry.BatchSubscription(name, oneByOne(handle))
}

func oneByOne(handle func(context.Context, Entry) error) func(context.Context, []Entry) error {
	return func(ctx context.Context, entries []Entry) error {
		for _, entry := range entries {
			if err := handle(ctx, entry); err != nil {
				return err
			}
		}

		return nil
	}
}

func unblock(t *testing.T, db goferry.DB, view func(string, func(context.Context, Entry) error) goferry.View[Event], action string) {
	var broken atomic.Bool
	var blocking atomic.Int64

	handle := func(_ context.Context, e Entry) error {
		if broken.Load() && action != "reject" && e.Key == "a" && e.Offset == blocking.Load() {
			return errBroken
		}

		return nil
	}
	refuseSeven := func(balance int, c Command) ([]Event, error) {
		if action == "reject" && c == (Deposit{7}) {
			return nil, errBroken
		}

		return decide(balance, c)
	}

	d := bankWith(refuseSeven, view("v", handle))
	s, operator := open(t, db, d), open(t, db, d)
	next := submit(t, s, "a", "salary", Deposit{900}, nil).Offset + 1

	for round := range 3 {
		blocking.Store(next)
		broken.Store(true)

		offset := submit(t, s, "a", 2*round, Transfer{"b", 7}, nil).Offset
		submit(t, s, "a", 2*round+1, Transfer{"b", 1}, nil)
		time.Sleep(2*time.Minute + time.Duration(round)*17*time.Second)

		var err error
		switch action {
		case "discard":
			err = operator.Discard(t.Context(), "a", "v", offset)
		case "retry":
			broken.Store(false)
			err = operator.Retry(t.Context(), "a", "v")
		case "reject":
			_, err = operator.RejectMessages(t.Context(), "a", offset, "given up")
		}
		assert.NoError(t, err)

		began := time.Now()
		settle(t, s)
		if waited := time.Since(began); waited > promptly {
			t.Errorf("round %d: caught up after %v of virtual time", round, waited)
		}

		_, next, err = s.State(t.Context(), "a")
		assert.NoError(t, err)
	}
}
