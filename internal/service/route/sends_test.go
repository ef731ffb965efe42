package route_test

import (
	"context"
	"reflect"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/facts"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/internal/service/route"
)

func TestAnEntryStoresTheCommandsOfAllRoutes(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.started("bank")
		shop := db.service("shop")
		shop.route("pay", "bank").sends = []route.Send{answered("a", "debit"), {To: "b", Command: "credit"}}
		shop.route("idle", "bank")
		shop.route("ship", "closed").sends = []route.Send{{To: "c", Command: "pack"}}

		row := shop.newRow()
		assert.Must(db, shop.Stamp(sender, row))
		assert.EqualSlices(db, row.Entry.Routes, []string{"pay", "idle", "ship"})
		assert.DeepEqual(db, row.Entry.Sends, []envelope.Send{
			{Route: "pay", Service: "bank", To: "a", Command: envelope.Value{Type: "bank", Data: `"debit"`}, IfAccepted: accepted, IfRejected: rejected},
			{Route: "pay", Service: "bank", To: "b", Command: envelope.Value{Type: "bank", Data: `"credit"`}},
			{Route: "ship", Service: "closed", To: "c", Command: envelope.Value{Type: "goferry:type:string", Data: `"pack"`}},
		})
	})
}

func TestAFailingRouteStoresAndDeliversNothing(t *testing.T) {
	t.Parallel()
	good := route.Send{To: "k", Command: "pay"}
	tests := []struct {
		sends []route.Send
		err   error
		want  string
	}{
		{[]route.Send{good}, errBroken, `the route "bad": broken`},
		{[]route.Send{good, {To: "k", Command: func() {}}, good}, nil, `the route "bad": json: unsupported type`},
	}
	for _, test := range tests {
		runCase(t, test.want, func(db *database) {
			bank, shop := db.started("bank"), db.service("shop")
			shop.route("good", "bank").sends = []route.Send{good}
			bad := shop.route("bad", "bank")
			bad.sends, bad.err = test.sends, test.err

			row := shop.newRow()
			assert.ErrorContains(db, shop.Stamp(sender, row), test.want)
			assert.DeepEqual(db, row, shop.newRow())

			shop.commit(row)
			assert.ErrorContains(db, bad.deliver(), test.want)
			assert.Equal(db, bank.got(), "")
			assert.Equal(db, bad.mark().Shown, 0)
		})
	}
}

func TestADueTimeIsRoundedUpAndNotBeforeItsEntry(t *testing.T) {
	t.Parallel()
	for wait, want := range map[time.Duration]int64{-time.Hour: 0, 0: 0, 1: 1, time.Second: 1, time.Second + 1: 2} {
		runCase(t, wait.String(), func(db *database) {
			row := db.service("shop").route("pay", "bank").send(route.Send{To: "k", Command: "pay", At: time.Now().Add(wait)})
			assert.Equal(db, row.Entry.Sends[0].Due, time.Now().Unix()+want)
		})
	}
}

type (
	debit   struct{}
	pointer *debit
)

// These names are stored.
func TestTypeName(t *testing.T) {
	t.Parallel()
	const here = "goferry:type:github.com/goferry/goferry/internal/service/route_test."
	tests := map[reflect.Type]string{
		reflect.TypeFor[debit]():   here + "debit",
		reflect.TypeFor[*debit]():  here + "debit*",
		reflect.TypeFor[**debit](): here + "debit**",
		reflect.TypeFor[pointer](): here + "pointer",
		reflect.TypeFor[int]():     "goferry:type:int",
		reflect.TypeFor[[]int]():   "goferry:type:[]int",
		nil:                        "goferry:type:<nil>",
	}
	for typ, want := range tests {
		assert.Equal(t, route.TypeName(typ), want)
	}
}

func TestADestinationThatOpensLaterNamesTheVariant(t *testing.T) {
	t.Parallel()
	const stored = "goferry:type:string"
	tests := []struct {
		name     string
		commands reflect.Type
		variants map[string]string
		want     string
	}{
		{"a known variant", reflect.TypeFor[any](), map[string]string{stored: "text"}, "text"},
		{"an unknown variant", reflect.TypeFor[any](), nil, stored},
		{"no variants", reflect.TypeFor[string](), nil, ""},
	}
	for _, test := range tests {
		runCase(t, test.name, func(db *database) {
			pay := db.service("shop").route("pay", "bank")
			pay.send(route.Send{To: "k", Command: "pay"})
			assert.ErrorContains(db, pay.deliver(), `the service "bank" is not open`)

			bank := db.service("bank")
			bank.Commands, bank.Variants = test.commands, test.variants
			bank.start()
			assert.Must(db, pay.deliver())
			assert.Equal(db, bank.letters[0].Command, envelope.Value{Type: test.want, Data: `"pay"`})
		})
	}
}

func TestACommandAndItsReplyNameTheirCause(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		bank, shop := db.started("bank"), db.service("shop")
		pay := shop.route("pay", "bank")
		pay.send()
		row := pay.send(answered("k", "debit"), answered("k", "refuse"))

		assert.Must(db, pay.deliver())
		assert.Equal(db, pay.mark().View, "goferry:route:pay")
		assert.Equal(db, pay.mark().Shown, 2)
		assert.Equal(db, bank.got(), "debit refuse")
		assert.Equal(db, shop.got(), "accepted rejected")

		cause := envelope.Cause{Offset: 1, Time: row.Entry.Time}
		for n, letter := range bank.letters {
			assert.Equal(db, letter.ID, envelope.RoutedID("shop", "pay", sender, row, n, false))
			assert.EqualSlices(db, []string{letter.From, letter.Service, letter.To, letter.Command.Type}, []string{sender, "bank", "k", "bank"})
			assert.Equal(db, letter.Cause, cause)
			assert.Equal(db, shop.letters[n].To, sender)
			assert.Equal(db, shop.letters[n].Cause, cause)
		}
	})
}

func TestTheRuleRunsOnlyForAnEntryThatStoresNoResult(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		bank, shop := db.started("bank"), db.service("shop")
		pay := shop.route("pay", "bank")
		pay.send(route.Send{To: "k", Command: "stored"})
		pay.send()
		shop.commit(shop.newRow())

		pay.sends = []route.Send{{To: "k", Command: "computed"}}
		assert.Must(db, pay.deliver())
		assert.Equal(db, bank.got(), "stored computed")
	})
}

func TestACommandWaitsOnlyForThoseToTheSameKeyOfTheSameService(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		bank, successor, shop := db.started("a"), db.started("aa"), db.service("shop")
		bank.before = func(_ context.Context, l relay.Letter) error {
			if textOf(l) == "stuck" {
				return errBroken
			}
			return nil
		}
		pay := shop.route("pay", "a")
		pay.send(route.Send{To: "aa", Command: "stuck"}, route.Send{To: "aa", Command: "later"}, route.Send{To: "b", Command: "other"})
		shop.Routes[0].Service = "aa"
		pay.send(route.Send{To: "aa", Command: "same key"}, route.Send{To: "a", Command: "same letters"})

		assert.ErrorIs(db, pay.deliver(), errBroken)
		assert.Equal(db, bank.got(), "other")
		assert.Equal(db, len(successor.letters), 2)
		assert.Equal(db, pay.mark().Shown, 0)
	})
}

func TestAnEntryIsNotDeliveredWhileOneOfItsCommandsCannotBeNamed(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		bank, shop := db.started("bank"), db.service("shop")
		pay := shop.route("pay", "bank")
		shop.Timers()
		shop.start()

		row := shop.newRow()
		row.Entry.Routes = []string{"pay"}
		row.Entry.Sends = []envelope.Send{
			{Route: "pay", Service: "closed", To: "k", Due: 1, Command: envelope.Value{Type: "goferry:type:string", Data: `"first"`}},
			{Route: "pay", Service: "bank", To: "k", Command: envelope.Value{Data: `"second"`}},
		}
		shop.commit(row)

		assert.ErrorContains(db, pay.deliver(), `the service "closed" is not open`)
		assert.Equal(db, bank.got(), "")
		assert.Equal(db, db.slots(), "")
	})
}

func TestARouteThatHasReturnedSendsNothingBeforeItsCutoff(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		bank, shop := db.started("bank"), db.service("shop")
		pay := shop.route("pay", "bank")
		pay.send(route.Send{To: "k", Command: "stored"})
		shop.commit(shop.newRow())

		time.Sleep(time.Microsecond)
		drops := map[string]facts.Drop{"goferry:route:pay": {At: time.Now().UnixMicro(), Resumed: time.Now().UnixMicro()}}
		shop.LastDrop = func(_ context.Context, view string) (facts.Drop, error) { return drops[view], nil }
		pay.send(route.Send{To: "k", Command: "new"})
		time.Sleep(30 * time.Minute)

		pay.sends = []route.Send{{To: "k", Command: "computed"}}
		assert.Must(db, pay.deliver())
		assert.Equal(db, bank.got(), "new")
		assert.Equal(db, pay.mark().Shown, 3)
	})
}
