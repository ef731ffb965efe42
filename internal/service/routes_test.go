package service_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/facts"
)

// wholeHistory is the start of a view that gets all entries.
var wholeHistory = time.Unix(0, 0)

// pay returns the change that moves amount to the key "payee" on a route.
func pay(via string, amount int) change { return change{Add: -amount, Peer: "payee", Via: via} }

// dropTwoRoutes sends payments on three routes, and drops "first" and "second" a minute apart. Each payment is another
// power of two, so the payee's balance shows which were delivered. An hour later, the payee's log is removed with its
// IDs, so that it would accept a repeated payment.
//
// The payments of 8 and 32 are made while their routes are gone.
func (db *database) dropTwoRoutes() {
	b := db.open(withRoutes("first", "second", "kept"))
	b.apply("a", change{Add: 1000}, pay("first", 1), pay("second", 2), pay("kept", 4))
	b.close()

	sleep(time.Minute)
	b = db.open(withRoutes("second", "kept"))
	assert.Must(db, b.DropView(db.Context(), "goferry:route:first"))
	b.apply("a", pay("first", 8), pay("second", 16))
	b.close()

	sleep(time.Minute)
	b = db.open(withRoutes("kept"))
	assert.Must(db, b.DropView(db.Context(), "goferry:route:second"))
	b.apply("a", pay("second", 32))
	assert.Equal(db, b.balance("payee"), 1+2+4+16)
	b.close()

	sleep(time.Hour)
	db.purge("payee")
}

func TestEachRouteThatReturnsHasItsOwnCutoff(t *testing.T) {
	for _, order := range []string{"first second kept", "kept second first", "second kept first"} {
		runCase(t, order, func(db *database) {
			db.dropTwoRoutes()

			var routes []service.View
			for name := range strings.FieldsSeq(order) {
				routes = append(routes, since(wholeHistory, routeTo(bankName, name)))
			}
			b := db.open(withViews(routes...))

			assert.Must(db, b.WaitIdle(db.Context()))
			assert.Equal(db, b.balance("payee"), 8+32)
		})
	}
}

func TestRoutesThatReturnWithoutSinceSkipWhatHappenedMeanwhile(t *testing.T) {
	run(t, func(db *database) {
		db.dropTwoRoutes()
		b := db.open(withRoutes("kept", "first", "second"))
		b.apply("a", pay("first", 64), pay("second", 128), pay("kept", 256))

		assert.Must(db, b.WaitIdle(db.Context()))
		assert.Equal(db, b.balance("payee"), 64+128+256)
	})
}

func TestARestartDoesNotMoveTheStartOfARouteThatHasReturned(t *testing.T) {
	run(t, func(db *database) {
		db.dropTwoRoutes()
		db.open(withRoutes("first", "kept")).close()

		older := db.open(withRoutes("kept"))
		older.apply("a", pay("first", 64))
		older.close()

		sleep(time.Hour)
		b := db.open(withRoutes("first", "kept"))
		assert.Must(db, b.WaitIdle(db.Context()))
		assert.Equal(db, b.balance("payee"), 64)
	})
}

func TestARouteThatReturnsAtOnceDeliversTheEntriesOfAClockThatIsBehind(t *testing.T) {
	run(t, func(db *database) {
		db.open(withRoutes("pay")).close()
		b := db.open()
		assert.Must(db, b.DropView(db.Context(), "goferry:route:pay"))

		payment := func(age time.Duration, amount string) envelope.Entry {
			event := envelope.Value{Data: envelope.JSON(`{"Add":-` + amount + `,"Peer":"payee","Via":"pay"}`)}
			return envelope.Entry{Time: time.Now().Add(-age).UnixMicro(), Events: []envelope.Value{event}}
		}
		db.write("a", envelope.Head{State: "{}"}, payment(30*time.Minute+time.Microsecond, "1"), payment(30*time.Minute, "2"))

		b = db.open(withRoutes("pay"))
		assert.Must(db, b.WaitIdle(db.Context()))
		assert.Equal(db, b.balance("payee"), 2)
	})
}

func TestARouteThatWasNeverDroppedDeliversOldEntries(t *testing.T) {
	run(t, func(db *database) {
		db.open(withRoutes("pay")).close()
		older := db.open()
		older.apply("a", change{Add: 10}, pay("pay", 3))
		older.close()

		sleep(time.Hour)
		b := db.open(withRoutes("pay"))
		assert.Must(db, b.WaitIdle(db.Context()))
		assert.Equal(db, b.balance("payee"), 3)
	})
}

func (db *database) sendersOf(receiver string) []string {
	senders, err := facts.Senders(db.logs(erase.StartsOf(receiver)).Keys(db.Context()))
	assert.Must(db, err)
	slices.Sort(senders)
	return senders
}

func TestAServiceIsRecordedAsASenderOfEachDestinationAndOfItself(t *testing.T) {
	run(t, func(db *database) {
		db.open()
		assert.EqualSlices(db, db.sendersOf(bankName), nil)

		routes := withViews(routeTo("shop", "pay"), routeTo("shop", "refund"), routeTo("post", "ship"))
		reads := db.callsDuring(erase.StartsOf("shop"), opRead, func() { db.open(routes) })
		assert.Equal(db, len(reads), 1)
		for _, receiver := range []string{"shop", "post", bankName} {
			assert.EqualSlices(db, db.sendersOf(receiver), []string{bankName})
		}

		assert.Equal(db, len(db.callsDuring(factsNamespace, opCommit, func() { db.open(routes) })), 0)
	})
}

func TestOpenFailsUnlessItCanStoreAndReadTheFacts(t *testing.T) {
	for key, want := range map[string]string{
		"goferry:removes":                   "record that finished keys are removed",
		"goferry:sender:bank":               `record the route "pay" for "bank"`,
		"goferry:dropped:goferry:route:pay": `check whether the route "pay" was dropped`,
		"goferry:start:goferry:route:pay":   `store the start of the view "goferry:route:pay"`,
	} {
		runCase(t, key, func(db *database) {
			db.on(factsNamespace, opRead, func(c call) error {
				if c.key == key {
					return refused
				}
				return nil
			})

			_, err := db.tryOpen(removing, withViews(since(wholeHistory, routeTo(bankName, "pay"))))
			assert.ErrorIs(db, err, errAway)
			assert.ErrorContains(db, err, want)
		})
	}
}

func TestOpenRetriesATransientError(t *testing.T) {
	run(t, func(db *database) {
		db.failOnce(bankName, opList)
		db.failOnce(bankName, opRegister)
		db.failOnce(factsNamespace, opCommit)

		db.open(withRoutes("pay"))
		assert.EqualSlices(db, db.sendersOf(bankName), []string{bankName})
	})
}

func TestANewRouteOfAServiceWithEntriesNeedsSince(t *testing.T) {
	run(t, func(db *database) {
		db.open(withRoutes("old")).apply("a", change{Add: 10}, pay("new", 3))

		others := withViews(new(inbox).subscription("mail"), since(wholeHistory, routeTo(bankName, "dated")))
		assert.ErrorContains(db, assert.Err(db.tryOpen(others, withRoutes("old", "new"))), `the route "new" is new`)
		assert.Equal(db, len(db.log("a").Marks), 1)

		db.fail(factsNamespace, opRead)
		assert.ErrorContains(db, assert.Err(db.tryOpen(withRoutes("new"))), `check the route "new"`)
		db.heal()

		db.fail(bankName, opList)
		assert.ErrorContains(db, assert.Err(db.tryOpen(withRoutes("new"))), `check the route "new"`)
		db.heal()

		b := db.open(withViews(since(wholeHistory, routeTo(bankName, "new"))))
		assert.Must(db, b.WaitIdle(db.Context()))
		assert.Equal(db, b.balance("payee"), 3)
	})
}

func TestARouteIgnoresTheEntriesBeforeItsStart(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withViews(since(time.Now().Add(time.Second), routeTo(bankName, "pay"))))
		b.apply("a", change{Add: 10}, pay("pay", 1))

		sleep(time.Second)
		b.apply("a", pay("pay", 2))
		assert.Equal(db, b.balance("payee"), 2)
	})
}

// sending returns a route to the bank whose rule calls rule for each entry of the key "a".
func sending(commands reflect.Type, rule func() (service.Send, error)) option {
	sendsOf := func(_ *service.Model, key string, row envelope.Row) ([]service.Send, error) {
		if key != "a" || row.Entry.From != "" {
			return nil, nil
		}

		send, err := rule()
		return []service.Send{send}, err
	}
	return withViews(service.Route("pay", bankName, commands, sendsOf))
}

func TestARuleThatFailsOrSendsSomethingInvalidFailsItsCommand(t *testing.T) {
	lastYear := time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

	run(t, func(db *database) {
		var rule func() (service.Send, error)
		b := db.open(sending(reflect.TypeFor[change](), func() (service.Send, error) { return rule() }))

		for _, send := range []service.Send{
			{Command: change{}},
			{To: "b", Command: change{}, At: lastYear},
			{To: "b", Command: change{}, IfAccepted: []any{"no event"}},
			{To: "b", Command: change{}, IfRejected: []any{"no event"}},
		} {
			rule = func() (service.Send, error) { return send, nil }
			assert.ErrorIs(db, assert.Err(b.submit("a", "1", change{})), service.ErrInvalid)
		}

		rule = func() (service.Send, error) { return service.Send{To: "b", Command: change{}}, errBroken }
		assert.ErrorIs(db, assert.Err(b.submit("a", "1", change{})), errBroken)

		rule = func() (service.Send, error) { panic("no rule") }
		assert.ErrorContains(db, assert.Err(b.submit("a", "1", change{})), `the route "pay"`)
		assert.Equal(db, db.log("a").Len, 0)

		rule = func() (service.Send, error) {
			return service.Send{To: "b", Command: change{}, At: lastYear.Add(-time.Second)}, nil
		}
		b.apply("a", change{})
	})
}

func TestAnInvalidDestinationIsReportedBeforeInvalidReplies(t *testing.T) {
	run(t, func(db *database) {
		invalid := []any{"no event"}
		b := db.open(sending(reflect.TypeFor[change](), func() (service.Send, error) {
			return service.Send{Command: change{}, IfAccepted: invalid, IfRejected: invalid}, nil
		}))

		assert.ErrorContains(db, assert.Err(b.submit("a", "1", change{})), "the destination is empty")
	})
}

func TestTheSenderGetsTheReplyForTheOutcomeOfItsCommand(t *testing.T) {
	for amount, want := range map[int]string{1: "accepted", -1: "rejected"} {
		runCase(t, want, func(db *database) {
			b := db.open(sending(reflect.TypeFor[change](), func() (service.Send, error) {
				return service.Send{
					To:         "b",
					Command:    change{Add: amount},
					IfAccepted: []any{change{Note: "accepted"}},
					IfRejected: []any{change{Note: "rejected"}},
				}, nil
			}))

			b.apply("a", change{})
			assert.EqualSlices(db, b.account("a").Notes, []string{want})
		})
	}
}

func TestABuildWithRoutesFiresItsTimers(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withRoutes("pay"))
		b.apply("a", change{Add: 10}, change{Add: -3, Peer: "b", Via: "pay", After: 2 * time.Second})

		sleep(time.Second)
		assert.Equal(db, b.balance("b"), 0)

		sleep(time.Second)
		assert.Equal(db, b.balance("b"), 3)

		b.close()
		buckets, _, err := db.engine(timersNamespace).ListLogs(db.Context(), "")
		assert.Must(db, err)
		assert.EqualSlices(db, buckets, nil)
	})
}

func TestACommandForAServiceThatOpensLaterGetsTheNameOfItsVariant(t *testing.T) {
	run(t, func(db *database) {
		shop := db.open(withName("shop"), withViews(routeTo(bankName, "pay")))
		shop.apply("a", change{Add: 10}, pay("pay", 3))

		b := db.open(withVariants)
		assert.Must(db, shop.WaitIdle(db.Context()))
		assert.Equal(db, b.balance("payee"), 3)
		assert.Equal(db, db.lastRow("payee").Entry.Command.Type, "change")
	})
}

func TestAMissingDestinationIsAFailureOnlyAfterTheStartup(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withViews(routeTo("shop", "pay")))
		b.apply("a", change{Add: 10}, pay("pay", 3))

		sleep(4 * time.Second)
		assert.Equal(db, db.logged("is not open"), 0)

		sleep(10 * time.Second)
		assert.Equal(db, db.logged("is not open") > 0, true)
	})
}

func TestAnInvalidCommandForAServiceThatIsNotOpenFailsItsSender(t *testing.T) {
	run(t, func(db *database) {
		var command any
		rule := func(*service.Model, string, envelope.Row) ([]service.Send, error) {
			return []service.Send{{To: "b", Command: command}}, nil
		}
		b := db.open(withViews(service.Route("pay", "shop", reflect.TypeFor[any](), rule)))

		for _, command = range []any{nil, phase(2), nested(envelope.MaxMessageDepth + 1)} {
			assert.ErrorIs(db, assert.Err(b.submit("a", "1", change{})), service.ErrInvalid)
		}
		assert.Equal(db, db.log("a").Len, 0)
	})
}

func TestARouteMustSendACommandTypeOfItsDestination(t *testing.T) {
	type amounts []int
	takingAmounts := func(d *service.Definition) {
		d.CommandType = reflect.TypeFor[amounts]()
		d.Decide = func(_, command any) ([]any, error) { return []any{change{Add: command.(amounts)[0]}}, nil }
	}
	rule := func() (service.Send, error) { return service.Send{To: "b", Command: []int{3}}, nil }

	run(t, func(db *database) {
		assert.ErrorContains(db, assert.Err(db.tryOpen(sending(reflect.TypeFor[[]int](), rule))), "sends []int")
		assert.Equal(db, assert.Err(db.tryOpen(withViews(routeTo("not a name", "pay")))) != nil, true)

		b := db.open(takingAmounts, sending(reflect.TypeFor[[]int](), rule))
		b.apply("a", amounts{1})
		assert.Equal(db, b.balance("b"), 3)
	})
}
