package service_test

import (
	"context"
	"reflect"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/schedule"
)

func TestOpenRefusesAnInvalidDefinition(t *testing.T) {
	mail := new(inbox).subscription("mail")
	commands := func(variants map[string]any) option {
		return func(d *service.Definition) { d.CommandType, d.CommandVariants = reflect.TypeFor[any](), variants }
	}

	run(t, func(db *database) {
		for _, test := range []struct {
			invalid option
			want    string
		}{
			{func(d *service.Definition) { d.Decide = nil }, "decide or evolve is nil"},
			{func(d *service.Definition) { d.Evolve = nil }, "decide or evolve is nil"},
			{func(d *service.Definition) { d.MaxCommandBytes = -1 }, "MaxStateBytes is negative"},
			{func(d *service.Definition) { d.MaxStateBytes = -1 }, "MaxStateBytes is negative"},
			{func(d *service.Definition) { d.StateType = reflect.TypeFor[any]() }, "is an interface"},
			{func(d *service.Definition) { d.Lanes.Linger = -1 }, "Linger is negative"},
			{func(d *service.Definition) { d.EventVariants = map[string]any{"a": change{}} }, "Definition.Events is set"},
			{withVersion(-1), "Version is negative"},
			{withName("not a name"), "not a name"},
			{commands(nil), "list its variants in Definition.Commands"},
			{commands(map[string]any{"a": nil}), "is nil"},
			{commands(map[string]any{"\xff": change{}}), "not UTF-8"},
			{commands(map[string]any{"a": change{}, "b": change{}}), "both"},
			{withViews(mail, new(inbox).awaited("")), "Definition.Views[1]"},
			{withViews(new(inbox).awaited("goferry:table")), "reserved prefix"},
			{withViews(service.View{Name: "table"}), `the view "table" is nil`},
			{withViews(mail, routeTo(bankName, "mail")), `two views are named "mail"`},
			{withViews(since(time.Unix(1, 0), new(inbox).awaited("table"))), "cannot have Since"},
			{withViews(since(time.Time{}, mail)), "zero time"},
			{withViews(withConcurrency(-1, mail)), "negative Concurrency"},
			{withViews(withConcurrency(1, new(inbox).awaited("table"))), "cannot have Concurrency"},
			{withViews(withConcurrency(1, routeTo(bankName, "pay"))), "cannot have Concurrency"},
		} {
			assert.ErrorContains(db, assert.Err(db.tryOpen(test.invalid)), test.want)
		}

		db.handle = nil
		assert.ErrorContains(db, assert.Err(db.tryOpen()), "db is nil")
	})
}

func TestStallAfterGetsADefaultOnlyWithMaxInFlight(t *testing.T) {
	for _, test := range []struct{ given, want ferry.Config }{
		{ferry.Config{}, ferry.Config{MaxInFlight: 256, StallAfter: 250 * time.Millisecond}},
		{ferry.Config{StallAfter: time.Second}, ferry.Config{MaxInFlight: 256, StallAfter: time.Second}},
		{ferry.Config{MaxInFlight: 3}, ferry.Config{MaxInFlight: 3}},
	} {
		definition := accounts()
		definition.Lanes = test.given

		m, err := service.NewModel(definition)
		assert.Must(t, err)
		assert.Equal(t, m.Lanes.MaxInFlight, test.want.MaxInFlight)
		assert.Equal(t, m.Lanes.StallAfter, test.want.StallAfter)
	}
}

func TestOpenWarnsIfMaxInFlightHasSwitchedStallAfterOff(t *testing.T) {
	for name, test := range map[string]struct {
		lanes    ferry.Config
		warnings int
	}{
		"the defaults":     {ferry.Config{}, 0},
		"only MaxInFlight": {ferry.Config{MaxInFlight: 3}, 1},
		"both are set":     {ferry.Config{MaxInFlight: 3, StallAfter: time.Second}, 0},
		"off on purpose":   {ferry.Config{MaxInFlight: 3, StallAfter: -1}, 0},
	} {
		runCase(t, name, func(db *database) {
			db.open(func(d *service.Definition) { d.Lanes = test.lanes })

			assert.Equal(db, db.logged("has switched Lanes.StallAfter off"), test.warnings)
		})
	}
}

type callerKey struct{}

func TestABatchGetsNoValuesOfItsCallersUnlessTheDefinitionSaysSo(t *testing.T) {
	firstCaller := func(callers []context.Context) context.Context { return callers[0] }

	for want, values := range map[any]func([]context.Context) context.Context{nil: nil, "ann": firstCaller} {
		run(t, func(db *database) {
			b := db.open(func(d *service.Definition) { d.Lanes.Values = values })
			ctx := context.WithValue(db.Context(), callerKey{}, "ann")

			commits := db.callsDuring(bankName, opCommit, func() {
				assert.Must(db, assert.Err(b.SubmitRequest(ctx, deposits("a", "1")[0])))
			})
			assert.Equal(db, commits[0].ctx.Value(callerKey{}), want)
		})
	}
}

func TestTheDefinitionCanReplaceTheRetrySchedule(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(func(d *service.Definition) { d.Retry = schedule.Recurs(2) })
		db.fail(bankName, opCommit)

		commits := db.count(opCommit, func() { assert.ErrorIs(db, assert.Err(b.submit("a", "1", change{})), errAway) })
		assert.Equal(db, commits, 3)
	})
}

func TestAnOpenThatCannotRegisterAViewStoresNoStart(t *testing.T) {
	run(t, func(db *database) {
		db.fail(bankName, opRegister)

		writes := db.callsDuring(factsNamespace, opCommit, func() {
			_, err := db.tryOpen(withViews(since(time.Now(), new(inbox).subscription("mail"))))
			assert.ErrorContains(db, err, `register the view "mail"`)
		})
		assert.Equal(db, len(writes), 0)
	})
}

func TestCloseRefusesNewCommandsAndFinishesTheAcceptedOnesWithTheirWork(t *testing.T) {
	run(t, func(db *database) {
		var view inbox
		slow := func(ctx context.Context, m *service.Model, parts ...service.Part) error {
			time.Sleep(100 * time.Millisecond)
			return view.handle(ctx, m, parts...)
		}
		b := db.open(withMessages, withViews(service.Subscription("mail", slow)))
		b.apply("a", change{Add: 10})
		sleep(time.Second)

		release := db.hold("a")
		accepted := background(func() error { return assert.Err(b.submit("a", "1", change{Add: -3, Peer: "b"})) })
		closed := background(func() error { return b.Close(db.Context()) })
		assert.ErrorIs(db, assert.Err(b.submit("c", "1", change{})), ferry.ErrClosed)

		began := time.Now()
		release()
		assert.NoError(db, <-accepted)
		assert.NoError(db, <-closed)
		assert.Equal(db, time.Since(began) < time.Second, true)

		assert.Equal(db, b.balance("b"), 3)
		assert.EqualSlices(db, []int64{db.checkpoint("a", "mail"), db.checkpoint("b", "mail")}, []int64{2, 1})
		assert.ErrorIs(db, assert.Err(b.deliver(message("a", "late", 1))), ferry.ErrClosed)
		assert.NoError(db, b.Close(db.Context()))
	})
}

func TestCloseDeliversWhatAnotherProcessHasLeftPending(t *testing.T) {
	run(t, func(db *database) {
		var view inbox
		b := db.open(withViews(view.subscription("mail")))
		db.writeDeposits(1, envelope.Head{State: "{}"}, 0)

		b.close()
		assert.Equal(db, view.got(), "a0")
	})
}

func TestCloseCancelsAViewThatHangsAfterFiveSeconds(t *testing.T) {
	run(t, func(db *database) {
		var cancelledAfter time.Duration
		began := time.Now()
		b := db.open(withViews(service.Subscription("mail", calling(func(ctx context.Context) error {
			<-ctx.Done()
			time.Sleep(time.Millisecond)
			cancelledAfter = time.Since(began)
			return ctx.Err()
		}))))
		b.apply("a", change{Add: 1})

		b.close()
		assert.Equal(db, cancelledAfter, 5*time.Second+time.Millisecond)
		assert.Equal(db, db.checkpoint("a", "mail"), 0)
	})
}

func TestCloseStopsWaitingWhenItsContextEnds(t *testing.T) {
	run(t, func(db *database) {
		proceed := make(chan error)
		defer close(proceed)
		b := db.open(withViews(service.Subscription("mail", calling(func(context.Context) error { return <-proceed }))))
		b.apply("a", change{Add: 1})

		ctx, cancel := context.WithCancel(db.Context())
		closed := background(func() error { return b.Close(ctx) })
		cancel()
		assert.ErrorIs(db, <-closed, context.Canceled)
		assert.ErrorIs(db, b.Live(), ferry.ErrClosed)
	})
}

func TestAViewCannotCloseItsServiceAndOnlyASubscriptionCanSubmitToIt(t *testing.T) {
	for name, test := range map[string]struct {
		view       func(string, service.Handler) service.View
		bySweeper  bool
		wantSubmit error
	}{
		"an awaited view in a batch":   {service.AwaitedView, false, ferry.ErrReentrant},
		"an awaited view in a sweeper": {service.AwaitedView, true, ferry.ErrReentrant},
		"a subscription":               {service.Subscription, false, nil},
	} {
		runCase(t, name, func(db *database) {
			var b bank
			other := db.open(withName("shop"))
			errs := make(chan []error, 1)

			b = db.open(withViews(test.view("view", func(ctx context.Context, _ *service.Model, parts ...service.Part) error {
				if parts[0].Key == "a" {
					request := deposits("b", "1")[0]
					errs <- []error{b.Close(ctx), assert.Err(b.SubmitRequest(ctx, request)), assert.Err(other.SubmitRequest(ctx, request))}
				}
				return nil
			})))

			if test.bySweeper {
				db.writeDeposits(1, envelope.Head{State: "{}"}, 0)
			} else {
				b.apply("a", change{Add: 1})
			}
			wantErrors(db, <-errs, ferry.ErrReentrant, test.wantSubmit, nil)
			b.apply("c", change{Add: 1})
		})
	}
}

func TestASubscriptionCanSubmitDuringClose(t *testing.T) {
	run(t, func(db *database) {
		var b bank
		b = db.open(withViews(service.Subscription("mail", calling(func(ctx context.Context) error {
			assert.Equal(db, service.OwnerOf(ctx), any(db))
			time.Sleep(10 * time.Millisecond)
			return assert.Err(b.SubmitRequest(ctx, deposits("b", "1")[0]))
		}))))
		b.apply("a", change{Add: 1})

		b.close()
		assert.Equal(db, b.balance("b"), 1)
	})
}

func TestOnlyAContextOfBackgroundWorkHasAnOwner(t *testing.T) {
	assert.Equal(t, service.OwnerOf(t.Context()), nil)
	assert.Equal(t, service.OwnerOf(service.WithOwner(t.Context(), "ann")), "ann")
}
