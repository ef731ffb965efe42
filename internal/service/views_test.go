package service_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/projected"
)

// inbox records the rows that a view gets.
type inbox struct {
	mu        sync.Mutex
	rows      []string // guarded by mu
	failsFrom *int64   // guarded by mu; the offset from which the view fails, if any
}

func (in *inbox) handle(_ context.Context, _ *service.Model, parts ...service.Part) error {
	in.mu.Lock()
	defer in.mu.Unlock()

	for _, part := range parts {
		for _, row := range part.Rows {
			if in.failsFrom != nil && row.Pos >= *in.failsFrom {
				return errBroken
			}
			in.rows = append(in.rows, fmt.Sprint(part.Key, row.Pos))
		}
	}
	return nil
}

func (in *inbox) awaited(name string) service.View { return service.AwaitedView(name, in.handle) }

func (in *inbox) subscription(name string) service.View { return service.Subscription(name, in.handle) }

// got returns the key and the offset of each row, in the order of their arrival.
func (in *inbox) got() string {
	in.mu.Lock()
	defer in.mu.Unlock()

	return strings.Join(in.rows, " ")
}

func (in *inbox) failFrom(offset int64) {
	in.mu.Lock()
	defer in.mu.Unlock()

	in.failsFrom = &offset
}

func (in *inbox) heal() {
	in.mu.Lock()
	defer in.mu.Unlock()

	in.failsFrom = nil
}

// calling returns a handler that ignores its rows.
func calling(do func(context.Context) error) service.Handler {
	return func(ctx context.Context, _ *service.Model, _ ...service.Part) error { return do(ctx) }
}

func (db *database) checkpoint(key, view string) int64 {
	mark, _ := db.log(key).Mark(view)
	return mark.Shown
}

func TestSubmitReportsWhetherAllAwaitedViewsHaveTheEntry(t *testing.T) {
	run(t, func(db *database) {
		var first, second inbox
		b := db.open(withViews(first.awaited("first"), second.awaited("second")))

		result, err := b.submit("a", "1", change{Add: 1})
		assert.Must(db, err)
		assert.Equal(db, result.Status, projected.Projected)
		assert.EqualSlices(db, []string{first.got(), second.got()}, []string{"a0", "a0"})

		second.failFrom(1)
		result, err = b.submit("a", "2", change{Add: 1})
		assert.Must(db, err)
		assert.Equal(db, result.Status, projected.Committed)
		assert.ErrorIs(db, result.ViewErr, errBroken)

		second.heal()
		assert.Must(db, b.WaitIdle(db.Context()))
		assert.EqualSlices(db, []string{first.got(), second.got()}, []string{"a0 a1", "a0 a1"})
	})
}

func TestTheSweeperFinishesAnAwaitedViewThatAnotherBuildHasLeftPending(t *testing.T) {
	run(t, func(db *database) {
		db.open().apply("a", change{Add: 1})

		var view inbox
		assert.Must(db, db.open(withViews(view.awaited("table"))).WaitIdle(db.Context()))
		assert.Equal(db, view.got(), "a0")
	})
}

func TestASubscriptionBlocksAtAFailedRowAndDoesNotRepeatEarlierOnes(t *testing.T) {
	for name, fail := range map[string]func(error) error{
		"an error": func(err error) error { return err },
		"a panic":  func(err error) error { panic(err) },
	} {
		runCase(t, name, func(db *database) {
			var view inbox
			view.failFrom(1)
			handle := func(ctx context.Context, m *service.Model, parts ...service.Part) error {
				if err := view.handle(ctx, m, parts...); err != nil {
					return fail(err)
				}
				return nil
			}
			b := db.open(withViews(service.Subscription("mail", handle)))

			b.submitAll(deposits("a", numbers(3)...))
			sleep(0)
			assert.Equal(db, db.checkpoint("a", "mail"), 1)

			view.heal()
			assert.Must(db, b.WaitIdle(db.Context()))
			assert.Equal(db, view.got(), "a0 a1 a2")
		})
	}
}

func TestASlowSubscriptionAdvancesItsCheckpointOnTheWay(t *testing.T) {
	run(t, func(db *database) {
		var checkpoints []int64
		b := db.open(withViews(service.Subscription("mail", calling(func(context.Context) error {
			checkpoints = append(checkpoints, db.checkpoint("a", "mail"))
			time.Sleep(500 * time.Millisecond)
			return nil
		}))))

		b.submitAll(deposits("a", numbers(4)...))
		assert.Must(db, b.WaitIdle(db.Context()))
		assert.EqualSlices(db, checkpoints, []int64{0, 0, 0, 3})
	})
}

func TestASubscriptionGetsNoFurtherRowOnceItsContextHasEnded(t *testing.T) {
	run(t, func(db *database) {
		calls := 0
		b := db.open(withViews(service.Subscription("mail", calling(func(ctx context.Context) error {
			calls++
			<-ctx.Done()
			return nil
		}))))
		b.submitAll(deposits("a", numbers(3)...))
		sleep(0)

		// No time passes, so the subscription does not stop for its checkpoint.
		ctx, cancel := context.WithCancel(db.Context())
		cancel()
		assert.ErrorIs(db, b.Close(ctx), context.Canceled)

		sleep(0)
		assert.Equal(db, calls, 1)
	})
}

func TestABatchSubscriptionGetsTheRowsOfAllKeys(t *testing.T) {
	run(t, func(db *database) {
		var view inbox
		b := db.open(withViews(service.BatchSubscription("index", view.handle)))
		b.submitAll(slices.Concat(deposits("a", "1", "2"), deposits("b", "1")))
		assert.Must(db, b.WaitIdle(db.Context()))

		got := strings.Fields(view.got())
		slices.Sort(got)
		assert.EqualSlices(db, got, []string{"a0", "a1", "b0"})
	})
}

func TestAViewThatIsAddedAfterATrimFailsUnlessItHasSince(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(b bank, key string)
		since   *time.Time
		want    string
	}{
		"untrimmed":  {func(bank, string) {}, nil, "a0 a1 a2"},
		"trimmed":    {func(b bank, key string) { b.trim(key, 1) }, nil, ""},
		"with Since": {func(b bank, key string) { b.trim(key, 1) }, &wholeHistory, "a1 a2"},
		"deleted":    {bank.delete, nil, "a2 a3"},
	} {
		for kind, newView := range map[string]func(*inbox, string) service.View{"subscription": (*inbox).subscription, "awaited": (*inbox).awaited} {
			runCase(t, name+"/"+kind, func(db *database) {
				b := db.open()
				b.submitAll(deposits("a", "1", "2"))
				test.prepare(b, "a")

				var seen inbox
				view := newView(&seen, "mail")
				view.Since = test.since
				b = db.open(withViews(view))
				b.apply("a", change{Add: 1})
				sleep(2 * time.Minute)

				assert.Equal(db, seen.got(), test.want)
				assert.Equal(db, b.Health(db.Context(), time.Minute) != nil, test.want == "")
			})
		}
	}
}

// A stored start would be that of any earlier subscription with the same name, and make the view skip entries.
func TestAnAwaitedViewHasNoStoredStart(t *testing.T) {
	run(t, func(db *database) {
		db.open(withViews(since(wholeHistory, new(inbox).awaited("table"))))

		start := assert.Value(db.Kind(erase.StartsOf(bankName)).ReadLog(db.Context(), erase.StartPrefix+"table", nil))
		assert.Equal(db, start.Len, 0)
	})
}

func TestASubscriptionGetsTheEntriesFromItsStartOn(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		b.apply("a", change{Add: 1})
		b.apply("b", change{Add: 1})
		sleep(time.Microsecond)
		b.apply("a", change{Add: 1}, change{Add: 1})

		var view inbox
		view.failFrom(2)
		b = db.open(withViews(since(time.Now(), view.subscription("mail"))))
		for range 60 {
			if view.got() == "" {
				sleep(time.Second)
			}
		}
		assert.Equal(db, db.checkpoint("a", "mail"), 2)

		view.heal()
		assert.Must(db, b.WaitIdle(db.Context()))
		assert.Equal(db, view.got(), "a1 a2")
	})
}

func TestAStoredStartMovesOnlyWhileItIsInTheFuture(t *testing.T) {
	run(t, func(db *database) {
		var view inbox
		openWithStartIn := func(d time.Duration) bank {
			return db.open(withViews(since(time.Now().Add(d), view.subscription("mail"))))
		}
		writes := func(d time.Duration) int {
			return len(db.callsDuring(factsNamespace, opCommit, func() { openWithStartIn(d).close() }))
		}
		assert.EqualSlices(db, []int{writes(time.Hour), writes(time.Hour), writes(0)}, []int{1, 0, 1})

		b := openWithStartIn(time.Hour)
		b.apply("a", change{Add: 1})
		assert.Equal(db, view.got(), "a0")
	})
}

func TestNoEntryIsDatedBeforeAStartThatItsKeyHasReached(t *testing.T) {
	for name, write := range map[string]func(bank){
		"a command":   func(b bank) { b.apply("a", change{Add: 1}) },
		"a batch":     func(b bank) { b.submitAll(deposits("a", "1", "2")) },
		"a tombstone": func(b bank) { b.delete("a") },
	} {
		runCase(t, name, func(db *database) {
			inMinutes := func(n time.Duration) time.Time { return time.Now().Add(n * time.Minute) }
			reached := inMinutes(2)
			b := db.open(withViews(
				since(inMinutes(1), new(inbox).subscription("first")),
				since(reached, new(inbox).subscription("second")),
				since(inMinutes(4), new(inbox).subscription("third")),
			))

			// The clock of another process is three minutes ahead.
			db.write("a", envelope.Head{State: "{}"}, envelope.Entry{Time: 1}, envelope.Entry{Time: inMinutes(3).UnixMicro()})
			assert.Must(db, b.WaitIdle(db.Context()))

			db.failOnce(bankName, opEntries)
			write(b)
			assert.Equal(db, db.lastRow("a").Entry.Time, reached.UnixMicro())
		})
	}
}

func TestRetryAndDiscardUnblockAView(t *testing.T) {
	run(t, func(db *database) {
		var view inbox
		view.failFrom(0)
		b := db.open(withViews(view.subscription("mail")))
		b.submitAll(deposits("a", "1", "2"))
		sleep(0)

		assert.ErrorIs(db, b.Discard(db.Context(), "a", "mail", 1), service.ErrInvalid)

		before, _ := db.log("a").Mark("mail")
		assert.NoError(db, b.Retry(db.Context(), "a", "mail"))
		after, _ := db.log("a").Mark("mail")
		assert.Equal(db, after != before, true)

		sleep(5 * time.Second)
		assert.NoError(db, b.Discard(db.Context(), "a", "mail", 0))
		view.heal()
		assert.Must(db, b.WaitIdle(db.Context()))
		assert.Equal(db, view.got(), "a1")
	})
}

func TestTheRemediesRefuseInvalidArguments(t *testing.T) {
	run(t, func(db *database) {
		ctx := db.Context()
		b := db.open(withMessages, withRoutes("pay"), withViews(new(inbox).subscription("mail")))

		for _, test := range []struct {
			err  error
			want string
		}{
			{b.Retry(ctx, "", "mail"), "the key is empty"},
			{b.Retry(ctx, "a", "other"), "no view"},
			{b.Retry(ctx, "a", envelope.TimersView), "timers are not stored under their keys"},
			{b.Discard(ctx, "", "mail", 0), "the key is empty"},
			{b.Discard(ctx, "a", "other", 0), "no view"},
			{b.Discard(ctx, "a", envelope.MessagesView, 0), "would lose commands"},
			{b.Discard(ctx, "a", "goferry:route:pay", 0), "would lose commands"},
			{b.Discard(ctx, "a", envelope.MessagesView, 0), "use RejectMessages"},
			{b.Delete(ctx, ""), "invalid request: the key is empty"},
			{b.DropView(ctx, "mail"), "is in use"},
			{b.DropView(ctx, "goferry:route:pay"), "is in use"},
			{b.DropView(ctx, envelope.MessagesView), "reserved prefix"},
			{b.DropView(ctx, ""), "the view is empty"},
		} {
			assert.ErrorIs(db, test.err, service.ErrInvalid)
			assert.ErrorContains(db, test.err, test.want)
		}
	})
}

func TestDropViewRemovesTheCheckpointsAndTheStart(t *testing.T) {
	run(t, func(db *database) {
		var view inbox
		db.open(withViews(since(time.Now(), view.subscription("mail")))).close()
		b := db.open()
		b.apply("a", change{Add: 1})

		db.fail(factsNamespace, opRead)
		assert.ErrorIs(db, b.DropView(db.Context(), "mail"), errAway)
		assert.ErrorIs(db, b.Delete(db.Context(), "a"), backends.ErrHeldUp)
		db.heal()

		for range 2 {
			assert.NoError(db, b.DropView(db.Context(), "mail"))
		}
		assert.Equal(db, len(db.log("a").Marks), 0)

		sleep(time.Millisecond)
		b = db.open(withViews(since(time.Now(), view.subscription("mail"))))
		b.apply("a", change{Add: 1})
		assert.Must(db, b.WaitIdle(db.Context()))
		assert.Equal(db, view.got(), "a1")
	})
}

func TestAModelNamesItsCheckpointsAndBuildsAllViewsButRoutes(t *testing.T) {
	run(t, func(db *database) {
		m := db.open(withRoutes("pay"), withViews(new(inbox).subscription("mail"), new(inbox).awaited("table"))).Model()
		assert.EqualSlices(db, m.Checkpoints(), []string{"goferry:route:pay", "mail", "table"})

		view, err := m.ViewOf("table")
		assert.Must(db, err)
		assert.Equal(db, view.Name, "table")
		assert.ErrorContains(db, assert.Err(m.ViewOf("pay")), "no view")
		assert.ErrorContains(db, assert.Err(m.ViewOf("other")), "no view")
	})
}
