package service_test

import (
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
)

const noLongerRegistered = "is no longer registered"

// truncate empties a namespace under its running services, including the registrations of its views.
func (db *database) truncate(namespace string, views ...string) {
	logs := db.logs(namespace)
	for _, view := range views {
		assert.Must(db, logs.Drop(db.Context(), view))
	}
	for key, err := range logs.Keys(db.Context()) {
		assert.Must(db, err)

		log, err := logs.Read(db.Context(), key)
		assert.Must(db, err)
		assert.Must(db, logs.Delete(db.Context(), key, log))
	}
}

func TestHealthAndTheLogNameAViewThatIsNoLongerRegistered(t *testing.T) {
	for name, test := range map[string]struct {
		with            option
		namespace, view string
		command         change
	}{
		"a subscription": {withViews(new(inbox).subscription("mail")), bankName, "mail", change{Add: 1}},
		"messages":       {withMessages, bankName, envelope.MessagesView, change{Note: "hello", Peer: "b"}},
		"timers":         {withRoutes("pay"), timersNamespace, envelope.TimersView, change{Note: "hello", Peer: "b", Via: "pay", After: time.Second}},
	} {
		runCase(t, name, func(db *database) {
			b := db.open(test.with)
			b.apply("a", test.command)
			sleep(5 * time.Second)
			assert.NoError(db, b.Health(db.Context(), time.Hour))

			db.truncate(test.namespace, test.view)
			b.apply("a", test.command, test.command)

			assert.ErrorContains(db, b.Health(db.Context(), time.Hour), `view "`+test.view+`" `+noLongerRegistered)
			assert.Equal(db, db.logged(noLongerRegistered), 1)
			assert.Equal(db, db.logged("view="+test.view), 1)
			assert.NoError(db, b.Live())

			sleep(time.Minute)
			b.apply("a", test.command)
			assert.Equal(db, db.logged(noLongerRegistered), 2)
			assert.ErrorContains(db, b.Health(db.Context(), time.Hour), noLongerRegistered)

			db.open(test.with)
			assert.NoError(db, b.Health(db.Context(), time.Hour))
			sleep(time.Minute)
			assert.NoError(db, b.Health(db.Context(), time.Minute))
		})
	}
}

func TestHealthNamesADroppedSubscriptionWithoutACommit(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withViews(new(inbox).subscription("mail"), new(inbox).subscription("news")))
		b.apply("a", change{Add: 1})

		assert.Must(db, db.open().DropView(db.Context(), "mail"))
		sleep(time.Minute)

		err := b.Health(db.Context(), time.Hour)
		assert.ErrorContains(db, err, `view "mail" `+noLongerRegistered)
		assert.Equal(db, strings.Contains(err.Error(), "news"), false)
	})
}

func TestHealthPassesAsSoonAsADroppedRouteIsRegisteredAgain(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withRoutes("pay"))
		b.apply("a", change{Add: 1})
		assert.Must(db, db.open().DropView(db.Context(), payRoute))
		assert.ErrorContains(db, b.Health(db.Context(), time.Hour), "was dropped")

		db.open(withRoutes("pay"))
		assert.NoError(db, b.Health(db.Context(), time.Hour))
	})
}

func TestEmptyingTheStoreIsNoFaultIfNoViewDependsOnItsRegistration(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withViews(new(inbox).awaited("table")))
		b.apply("a", change{Add: 1})

		db.truncate(bankName, "table")
		b.apply("a", change{Add: 1})
		sleep(time.Minute)

		assert.Equal(db, db.checkpoint("a", "table"), 1)
		assert.NoError(db, b.Health(db.Context(), time.Second))
		assert.Equal(db, db.logged("level=WARN"), 0)
	})
}
