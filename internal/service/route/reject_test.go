package route_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/operator"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/projected"
)

const reason = "cancelled by an operator"

// request stores the request of an operator in the checkpoint.
func (o *outlet) request(stall string) {
	db, mark := o.from.db, o.mark()
	move := backends.Move{Shown: mark.Shown, Stall: stall, Age: backends.KeepAge}
	assert.Must(db, assert.Err(db.logs(o.from.Name).Move(db.Context(), sender, mark, move)))
}

// rejections returns the commands that a key has stored as rejected.
func (db *database) rejections(namespace, key string) string {
	var all []string
	for _, row := range db.rows(namespace, key) {
		if row.Entry.Rejection == reason {
			all = append(all, strings.Trim(string(row.Entry.Command.Data), `"`))
		}
	}
	return strings.Join(all, " ")
}

func TestARequestRejectsOnlyTheBlockingEntry(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		bank, shop := db.started("bank"), db.service("shop")
		pay := shop.route("pay", "bank")
		pay.send()
		assert.Must(db, pay.deliver())
		row := pay.send(answered("k", "first"), answered("k", "second"))
		pay.send(answered("k", "later"))

		pay.request(operator.Reject(reason))
		_ = pay.deliver() // It may report that an entry is left.
		assert.Equal(db, pay.mark().Shown, 2)
		assert.Equal(db, bank.got(), "")
		assert.Equal(db, shop.got(), "rejected rejected")
		assert.Equal(db, db.rejections("bank", "k"), "first second")
		assert.Equal(db, db.read("bank", "k").State, envelope.Head{State: envelope.ZeroState})
		assert.DeepEqual(db, db.rows("bank", "k")[0], envelope.Row{
			ID:    envelope.RoutedID("shop", "pay", sender, row, 0, false) + envelope.RejectedSuffix,
			Entry: &envelope.Entry{Time: time.Now().UnixMicro(), From: sender, Command: row.Entry.Sends[0].Command, Rejection: reason},
		})

		assert.Must(db, pay.deliver())
		assert.Equal(db, bank.got(), "later")
	})
}

func TestACommandThatItsDestinationHasDecidedKeepsItsResult(t *testing.T) {
	t.Parallel()
	for suffix, want := range map[string]string{"": "accepted", envelope.RejectedSuffix: "rejected"} {
		runCase(t, want, func(db *database) {
			db.started("bank")
			shop := db.service("shop")
			pay := shop.route("pay", "bank")
			id := envelope.RoutedID("shop", "pay", sender, pay.send(answered("k", "debit")), 0, false)
			db.commit("bank", "k", id+suffix, &envelope.Entry{}, envelope.Head{State: "1"})

			pay.request(operator.Reject(reason))
			assert.Must(db, pay.deliver())
			assert.Equal(db, shop.got(), want)
			assert.Equal(db, db.read("bank", "k").Len, 1)
		})
	}
}

func TestARejectionKeepsTheStateAndStoresNoCommandInADeletedKey(t *testing.T) {
	t.Parallel()
	heads := map[envelope.Head]string{
		{Version: 3, State: "7"}:                             "debit",
		{State: envelope.ZeroState, Start: 1, Deleted: true}: "",
	}
	for head, want := range heads {
		runCase(t, want, func(db *database) {
			db.started("bank")
			db.commit("bank", "k", "earlier", &envelope.Entry{}, head)
			pay := db.service("shop").route("pay", "bank")
			pay.send(answered("k", "debit"))

			pay.request(operator.Reject(reason))
			assert.Must(db, pay.deliver())
			assert.Equal(db, db.read("bank", "k").Len, 2)
			assert.Equal(db, db.read("bank", "k").State, head)
			assert.Equal(db, db.rejections("bank", "k"), want)
		})
	}
}

func TestARequestForAllRejectsWhatFailsOnceMore(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		bank, shop := db.started("bank"), db.service("shop")
		var attempts []context.Context
		bank.before = func(ctx context.Context, l relay.Letter) error {
			attempts = append(attempts, ctx)
			if textOf(l) == "bad" {
				return errBroken
			}
			return nil
		}
		pay := shop.route("pay", "bank")
		for _, command := range []string{"good", "bad", "fine", "refuse", "bad"} {
			pay.send(answered("k", command))
		}

		pay.request(operator.RejectAll(reason))
		assert.Must(db, pay.deliver())
		assert.Equal(db, bank.got(), "good fine refuse")
		assert.Equal(db, db.rejections("bank", "k"), "bad bad")
		assert.Equal(db, shop.got(), "accepted rejected accepted rejected rejected")
		assert.Equal(db, len(attempts), 5)
		assert.Equal(db, slices.ContainsFunc(attempts, func(ctx context.Context) bool { return ctx.Err() == nil }), false)
	})
}

func TestADestinationThatHangsGetsOneLastAttempt(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		// The names of the two destinations differ only in where the service ends and the key begins.
		hanging, slow, shop := db.started("a"), db.started("aa"), db.service("shop")
		hanging.before = func(ctx context.Context, _ relay.Letter) error { return hang(ctx) }
		slow.before = func(context.Context, relay.Letter) error {
			time.Sleep(2 * time.Second)
			return nil
		}
		pay, row := shop.route("pay", "a"), shop.newRow()
		row.Entry.Routes = []string{"pay"}
		for _, data := range []envelope.JSON{"1", "2", "3", "4"} {
			row.Entry.Sends = append(row.Entry.Sends,
				envelope.Send{Route: "pay", Service: "a", To: "aa", Command: envelope.Value{Data: data}},
				envelope.Send{Route: "pay", Service: "aa", To: "a", Command: envelope.Value{Data: data}})
		}
		shop.commit(row)

		began := time.Now()
		pay.request(operator.RejectAll(reason))
		assert.Must(db, pay.deliver())
		assert.Equal(db, slow.got(), "1 2 3 4")
		assert.Equal(db, db.rejections("a", "aa"), "1 2 3 4")
		for _, row := range db.rows("a", "aa") {
			assert.Equal(db, time.UnixMicro(row.Entry.Time).Sub(began), 5*time.Second)
		}
	})
}

func TestAServiceThatIsOpeningOrClosingGetsNoRejection(t *testing.T) {
	t.Parallel()
	for _, cause := range []error{projected.ErrBehind, ferry.ErrClosed} {
		runCase(t, cause.Error(), func(db *database) {
			db.started("bank").before = func(_ context.Context, l relay.Letter) error {
				if textOf(l) == "second" {
					return cause
				}
				return nil
			}
			shop := db.service("shop")
			pay := shop.route("pay", "bank")
			pay.send(answered("k", "first"), answered("k", "second"))

			pay.request(operator.RejectAll(reason))
			assert.ErrorIs(db, pay.deliver(), cause)
			assert.Equal(db, db.rejections("bank", "k"), "")
			assert.Equal(db, shop.got(), "accepted")
			assert.Equal(db, pay.mark().Shown, 0)
		})
	}
}

func TestAReplyIsNeverRejected(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.started("bank")
		shop := db.service("shop")
		shop.before = func(context.Context, relay.Letter) error { return errBroken }
		pay := shop.route("pay", "bank")
		pay.send(answered("k", "debit"))

		pay.request(operator.Reject(reason))
		assert.ErrorIs(db, pay.deliver(), errBroken)
		assert.Equal(db, db.read("shop", sender).Len, 1)
		assert.Equal(db, pay.mark().Shown, 0)
		assert.Equal(db, strings.Contains(pay.mark().Stall, "broken"), true)
	})
}

func TestARequestOutlastsOnlyABriefOutage(t *testing.T) {
	t.Parallel()
	permanent := &backends.Error{Class: backends.ErrRefused, Err: backends.ErrUndecodable}
	for cause, kept := range map[error]bool{errAway: true, permanent: false} {
		runCase(t, fmt.Sprint(kept), func(db *database) {
			db.started("bank")
			shop := db.service("shop")
			pay := shop.route("pay", "bank")
			pay.send(answered("k", "debit"))
			db.on("bank", "commit", func(call) error { return cause })

			time.Sleep(time.Hour)
			pay.request(operator.Reject(reason))
			sweeper := relay.New(db.logs("shop"), pay.view).Sweeper
			shop.start(func(ctx context.Context) { _ = sweeper.Run(ctx) })
			assert.Equal(db, shop.got(), "")
			assert.Equal(db, pay.mark().Shown, 0)
			assert.Equal(db, pay.mark().Stall == operator.Reject(reason), kept)

			lag, err := pay.view.Lag(db.logs("shop"), db.Context())
			assert.Must(db, err)
			assert.Equal(db, lag.Age, time.Hour)
		})
	}
}

func TestATimerIsScheduledDespiteARequest(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		bank := db.started("bank")
		shop, pay := db.shopWithTimers()
		pay.send(timer("remind", time.Second))

		pay.request(operator.Reject(reason))
		assert.Must(db, pay.deliver())
		sleep(time.Second)
		assert.Equal(db, bank.got(), "remind")
		assert.Equal(db, shop.got(), "accepted")
	})
}

func TestARejectedMessageReturnsItsCompensation(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		shop := db.service("shop")
		shop.before = func(context.Context, relay.Letter) error { return errBroken }
		mail, logs := relay.Messages(shop.submit), db.logs("shop")
		messages := &outlet{from: shop, view: shop.Rejectable(relay.NewCourier(logs, mail).View(), mail)}
		assert.Must(db, messages.view.Register(logs, db.Context()))

		row := shop.newRow()
		row.Entry.Messages = []envelope.Message{{To: "k", Command: envelope.Value{Data: `"credit"`}, Compensation: rejected}}
		shop.commit(row)

		messages.request(operator.RejectAll(reason))
		assert.Must(db, messages.deliver())
		assert.Equal(db, db.rejections("shop", "k"), "credit")
		assert.Equal(db, db.rows("shop", "k")[0].ID, envelope.MessageID(sender, row, 0))
		assert.DeepEqual(db, db.rows("shop", "k")[0].Entry.Messages, []envelope.Message{{To: sender, Compensation: rejected}})
	})
}
