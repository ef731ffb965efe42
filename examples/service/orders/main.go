// Orders is a saga across three services: an order reserves stock, and gives it back if it is cancelled,
// or if the payment is declined or does not come in time.
// It may be killed at any moment, and run in several processes.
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

// Terms are what the customer orders.
type Terms struct {
	Customer, Item  string
	Quantity, Cents int
}

// Order is the state. Cancelled is no Status, because a reply that is on its way would overwrite that.
type Order struct {
	Status    string
	Cancelled bool `json:",omitempty"`
	Terms
}

// Step is a command or an event. An event repeats the terms, because routes do not see the state.
type Step struct {
	Status string
	Terms
}

func (t Terms) as(status string) []Step { return []Step{{status, t}} }

const (
	errTerms = goferry.Rejection("the order is incomplete")
	// errStatus also rejects the timer of an order that was paid in time.
	errStatus = goferry.Rejection("not possible in this status")
)

func decide(order Order, c Step) ([]Step, error) {
	switch is, next := order.Status, c.Status; {
	case next == "placed" && (c.Customer == "" || c.Item == "" || c.Quantity <= 0 || c.Cents <= 0):
		return nil, errTerms
	case is == "" && next == "placed":
		return c.as(next), nil
	case is == "placed" && next == "cancelled": // If the stock is still reserved afterwards, that expires.
		return order.as(next), nil
	case is == "reserved" && next == "cancelled":
		return append(order.as(next), order.as("expired")...), nil
	case is == "reserved" && (next == "expired" || next == "paying" && !order.Cancelled):
		return order.as(next), nil
	}
	return nil, errStatus
}

// evolve changes only what an event is about. Replies bypass decide, and may follow later commands.
func evolve(order Order, e Step) Order {
	switch e.Status {
	case "placed":
		order.Status, order.Terms = e.Status, e.Terms
	case "cancelled":
		order.Cancelled = true
	default:
		order.Status = e.Status
	}
	return order
}

// on returns a rule that sends one command for each event with this status.
func on[C any](status string, send func(goferry.Entry[Step], Terms) goferry.Send[C, Step]) func(goferry.Entry[Step]) []goferry.Send[C, Step] {
	return func(e goferry.Entry[Step]) (sends []goferry.Send[C, Step]) {
		for _, event := range e.Events {
			if event.Status == status {
				sends = append(sends, send(e, event.Terms))
			}
		}
		return sends
	}
}

// change is a command for a balance.
type change = goferry.Send[int, Step]

func reserve(_ goferry.Entry[Step], t Terms) change {
	return change{To: t.Item, Command: -t.Quantity, IfAccepted: t.as("reserved"), IfRejected: t.as("sold out")}
}

// orders keeps a reservation for the duration hold.
func orders(hold time.Duration) goferry.Definition[Order, Step, Step] {
	release := func(_ goferry.Entry[Step], t Terms) change { return change{To: t.Item, Command: t.Quantity} }
	d := goferry.Define("orders", decide, evolve)
	d.Views = []goferry.View[Step]{
		goferry.Route("reserve", "inventory", on("placed", reserve)),
		goferry.Route("expire", "orders", on("reserved", func(e goferry.Entry[Step], _ Terms) goferry.Send[Step, Step] {
			return goferry.Send[Step, Step]{To: e.Key, Command: Step{Status: "expired"}, At: e.Time.Add(hold)}
		})),
		goferry.Route("charge", "payments", on("paying", func(_ goferry.Entry[Step], t Terms) change {
			return change{To: t.Customer, Command: -t.Cents, IfAccepted: t.as("paid"), IfRejected: t.as("declined")}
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
	orders              *goferry.Service[Order, Step, Step]
}

// open starts the services on one DB, through which routes find their destinations, and funds them once.
func open(ctx context.Context, db goferry.DB, orders goferry.Definition[Order, Step, Step]) shop {
	s := shop{must(goferry.Open(ctx, db, balances("inventory"))), must(goferry.Open(ctx, db, balances("payments"))), must(goferry.Open(ctx, db, orders))}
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
		must(s.orders.Submit(ctx, key, "place", Step{"placed", Terms{"alice", "book", 1, cents}}))
		for entry, err := range s.orders.Follow(ctx, key, 0) {
			if must(entry, err).Rejection != "" {
				continue
			}
			if status := entry.Events[0].Status; status == "reserved" && n < 2 {
				_, _ = s.orders.Submit(ctx, key, "pay", Step{Status: "paying"}) // If it fails, the order expires.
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
	s := open(ctx, db, orders(3*time.Second))
	defer s.close(ctx)
	s.demo(ctx)
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}
