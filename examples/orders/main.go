// Orders is a saga across three services: an order reserves stock, and gives it back if the payment
// is declined or does not come in time. It may be killed at any moment, and run in several processes.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
)

// Order is the state of an order, and its commands and events, which name its next status.
type Order struct {
	Status          string
	Customer, Item  string
	Quantity, Cents int
}

func (o Order) as(status string) []Order {
	o.Status = status
	return []Order{o}
}

// errStatus also rejects the timer of an order that was paid in time.
const errStatus = goferry.Rejection("not possible in this status")

func decide(order, command Order) ([]Order, error) {
	switch next := command.Status; {
	case order.Status == "" && next == "placed" && command.Quantity > 0 && command.Cents > 0:
		return command.as(next), nil
	case order.Status == "reserved" && (next == "paying" || next == "expired"):
		return order.as(next), nil
	}
	return nil, errStatus
}

// on returns a rule that sends one command for each event with this status.
func on[C any](status string, send func(e goferry.Entry[Order], o Order) goferry.Send[C, Order]) func(goferry.Entry[Order]) []goferry.Send[C, Order] {
	return func(e goferry.Entry[Order]) []goferry.Send[C, Order] {
		if len(e.Events) == 0 || e.Events[0].Status != status {
			return nil
		}
		return []goferry.Send[C, Order]{send(e, e.Events[0])}
	}
}

// orders keeps a reservation for the duration hold.
func orders(hold time.Duration) goferry.Definition[Order, Order, Order] {
	type change = goferry.Send[int, Order]
	release := func(_ goferry.Entry[Order], o Order) change { return change{To: o.Item, Command: o.Quantity} }
	d := goferry.Define("orders", decide, func(_, next Order) Order { return next })
	d.Views = []goferry.View[Order]{
		goferry.Route("reserve", "inventory", on("placed", func(_ goferry.Entry[Order], o Order) change {
			return change{To: o.Item, Command: -o.Quantity, IfAccepted: o.as("reserved"), IfRejected: o.as("sold out")}
		})),
		goferry.Route("expire", "orders", on("reserved", func(e goferry.Entry[Order], _ Order) goferry.Send[Order, Order] {
			return goferry.Send[Order, Order]{To: e.Key, Command: Order{Status: "expired"}, At: e.Time.Add(hold)}
		})),
		goferry.Route("charge", "payments", on("paying", func(_ goferry.Entry[Order], o Order) change {
			return change{To: o.Customer, Command: -o.Cents, IfAccepted: o.as("paid"), IfRejected: o.as("declined")}
		})),
		goferry.Route("release-expired", "inventory", on("expired", release)),
		goferry.Route("release-declined", "inventory", on("declined", release)),
	}
	return d
}

// balances defines amounts that cannot become negative: the stock of items, or the money of customers.
func balances(name string) goferry.Definition[int, int, int] {
	return goferry.Define(name, func(balance, change int) ([]int, error) {
		if balance+change < 0 {
			return nil, goferry.Rejection("not enough")
		}
		return []int{change}, nil
	}, func(balance, change int) int { return balance + change })
}

type shop struct {
	inventory, payments *goferry.Service[int, int, int]
	orders              *goferry.Service[Order, Order, Order]
}

// open starts the services on one DB, through which routes find their destinations, and funds them once.
func open(ctx context.Context, db goferry.DB, hold time.Duration) shop {
	s := shop{must(goferry.Open(ctx, db, balances("inventory"))), must(goferry.Open(ctx, db, balances("payments"))), must(goferry.Open(ctx, db, orders(hold)))}
	must(s.inventory.Submit(ctx, "book", "supply", 1000))
	must(s.payments.Submit(ctx, "alice", "deposit", 5000))
	return s
}

// close stops the sender first, so that it can deliver what is due.
func (s shop) close(ctx context.Context) error {
	return errors.Join(s.orders.Close(ctx), s.inventory.Close(ctx), s.payments.Close(ctx))
}

// demo places three orders, of which one is paid, one is declined and one expires.
func (s shop) demo(ctx context.Context) {
	for n, cents := range []int{3000, 3000, 10} {
		key := fmt.Sprint("order-", n)
		must(s.orders.Submit(ctx, key, "place", Order{"placed", "alice", "book", 1, cents}))
		for entry, err := range s.orders.Follow(ctx, key, 0) {
			if must(entry, err).Rejection != "" {
				continue
			}
			if status := entry.Events[0].Status; status == "reserved" && n < 2 {
				_, _ = s.orders.Submit(ctx, key, "pay", Order{Status: "paying"}) // If it fails, the order expires.
			} else if status != "placed" && status != "reserved" && status != "paying" {
				fmt.Println(key, status)
				break
			}
		}
	}
}

func main() {
	ctx := context.Background()
	db := must(sqlite.Open(ctx, "orders.db", sqlite.Config{}))
	defer db.Close()
	s := open(ctx, db, 3*time.Second)
	defer s.close(ctx)
	s.demo(ctx)
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}
