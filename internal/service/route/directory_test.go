package route_test

import (
	"errors"
	"reflect"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/route"
	"github.com/goferry/goferry/projected"
)

func TestACommandGoesToTheNewestRunningInstance(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		older, newer := db.service("bank"), db.service("bank")
		stopOlder, stopNewer := older.start(), newer.start()
		other, elsewhere := db.started("other"), newDatabase(db.T).started("bank")
		pay := db.service("shop").route("pay", "bank")

		pay.send(route.Send{To: "k", Command: "first"})
		assert.Must(db, pay.deliver())
		stopNewer()
		pay.send(route.Send{To: "k", Command: "second"})
		assert.Must(db, pay.deliver())
		pay.send(route.Send{To: "k", Command: "third"})
		stopOlder()
		assert.ErrorContains(db, pay.deliver(), `the service "bank" is not open on the same DB in this process`)

		assert.EqualSlices(db, []string{newer.got(), older.got(), other.got(), elsewhere.got()}, []string{"first", "second", "", ""})
	})
}

func TestAServiceDeliversToItself(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		shop := db.service("shop")
		db.started("shop")
		again := shop.route("again", "shop")

		again.send(route.Send{To: "k", Command: "remind"})
		assert.Must(db, again.deliver())
		assert.Equal(db, shop.got(), "remind")
	})
}

func TestAMissingDestinationIsNoFailureDuringTheStart(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		shop := db.service("shop")
		pay := shop.route("pay", "bank")
		pay.send(route.Send{To: "k", Command: "pay"})
		assert.Equal(db, errors.Is(pay.deliver(), projected.ErrBehind), false)

		shop.Starting = func() bool { return true }
		assert.ErrorIs(db, pay.deliver(), projected.ErrBehind)
		assert.ErrorContains(db, pay.deliver(), projected.ErrBehind.Error()+`: the service "bank" is not open`)
	})
}

func TestCheckFindsRoutesOfTheWrongType(t *testing.T) {
	t.Parallel()
	const mismatch = `the route "pay" of "shop" sends string, but the commands of "bank" are int`
	runCase(t, "the sender opens last", func(db *database) {
		bank, shop := db.service("bank"), db.service("shop")
		bank.Commands = reflect.TypeFor[int]()
		shop.route("ship", "post")
		shop.route("pay", "bank")
		assert.NoError(db, shop.Check())

		bank.start()
		db.started("post")
		assert.ErrorContains(db, shop.Check(), mismatch)
	})
	runCase(t, "the destination opens last", func(db *database) {
		bank, shop := db.service("bank"), db.service("shop")
		shop.route("pay", "bank")
		shop.start()

		bank.Commands = reflect.TypeFor[any]()
		assert.NoError(db, bank.Check())
		bank.Commands = reflect.TypeFor[int]()
		assert.ErrorContains(db, bank.Check(), mismatch)
	})
	runCase(t, "a route to its own service", func(db *database) {
		older := db.service("shop")
		older.Commands = reflect.TypeFor[int]()
		older.start()

		shop := db.service("shop")
		shop.route("again", "shop")
		assert.NoError(db, shop.Check())
		shop.Commands = reflect.TypeFor[int]()
		assert.ErrorContains(db, shop.Check(), `the route "again" of "shop" sends string`)
	})
}

func TestOnlyRoutesNeedAComparableDB(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		shop := db.service("shop")
		shop.DB = []int{}
		assert.NoError(db, shop.Check())
		shop.start()()

		shop.route("pay", "bank")
		assert.ErrorContains(db, shop.Check(), "routes need a comparable DB, and []int is not")
	})
}
