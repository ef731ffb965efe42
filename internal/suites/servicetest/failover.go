package servicetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/stuck"
)

// Cluster is an empty database with an asynchronous standby.
type Cluster struct {
	DB goferry.DB
	// Detach ends replication, after the standby has received everything so far.
	Detach func()
	// Promote sends all further calls of DB to the standby.
	Promote func()
}

// failover is what one case does before the standby is detached, while its writes are being lost, at the
// promotion, and afterwards. The waits of all cases overlap, because only the last step waits for results.
type failover struct{ before, during, promoted, after func() }

// Failover checks law NoDeliveryOutlivesItsSender with one failover of cluster, during which every sort of
// delivery is about to commit.
func Failover(t *testing.T, cluster Cluster) {
	s := scene{T: t, db: cluster.DB}
	all := []failover{undoneDetour(s)}
	for _, via := range []carrier{byMessage, byOwnRoute} {
		all = append(all, steadyTransfers(s, via))
	}
	for _, transfer := range lostTransfers {
		all = append(all, transfer.on(s))
	}

	for _, f := range all {
		f.before()
	}
	cluster.Detach()
	for _, f := range all {
		f.during()
	}
	cluster.Promote()
	for _, f := range all {
		f.promoted()
	}
	for _, f := range all {
		f.after()
	}
}

// lostAmount is that of the transfer which the failover loses.
const lostAmount = 30

// lostTransfer is a transfer from alice to bob, whose debit is lost while one of its effects waits to be committed.
type lostTransfer struct {
	name string
	via  carrier
	// held is where the waiting commit goes: "alice", "bob" or "slot".
	held string
	// known means that bob exists, so that the waiting commit conflicts and is repeated.
	known bool
	// reread makes the first delivery fail, so that the waiting one has read its entry from the store.
	reread bool
	// answer is the error of bob's decide.
	answer error
	// operator gives up on the transfer.
	operator func(s scene, name string, sender *counters)
}

type carrier int

const (
	byMessage carrier = iota
	byOwnRoute
	byRoute
	byTimer
)

var errBroken = errors.New("broken")

var lostTransfers = []lostTransfer{
	{name: "message", via: byMessage, held: "bob"},
	{name: "message-to-known", via: byMessage, held: "bob", known: true},
	{name: "message-reread", via: byMessage, held: "bob", reread: true},
	{name: "compensation", via: byMessage, held: "alice", answer: errNegative},
	{name: "own-route", via: byOwnRoute, held: "bob", known: true},
	{name: "route", via: byRoute, held: "bob"},
	{name: "route-reread", via: byRoute, held: "bob", known: true, reread: true},
	{name: "reply", via: byRoute, held: "alice", answer: errNegative},
	{name: "scheduling", via: byTimer, held: "slot"},
	{name: "timer", via: byTimer, held: "bob"},
	{name: "timer-reply", via: byTimer, held: "alice", answer: errNegative},
	{name: "reject-messages", via: byMessage, held: "bob", answer: errBroken, operator: rejectMessages},
	{name: "reject-all", via: byMessage, held: "bob", answer: errBroken, operator: requestRejection(stuck.View)},
	{name: "reject-route", via: byRoute, held: "bob", answer: errBroken, operator: requestRejection(envelope.RoutePrefix + "pay")},
}

// rejectMessages returns once the call has ended. Until the message is stuck, it is invalid.
func rejectMessages(s scene, _ string, sender *counters) {
	for s.Context().Err() == nil {
		_, err := sender.RejectMessages(s.Context(), "alice", 1, "given up")
		if !errors.Is(err, goferry.ErrInvalid) || s.db.(*gate).isOpen() {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func requestRejection(view string) func(scene, string, *counters) {
	return func(s scene, name string, _ *counters) {
		entry := stuck.EntryOf(s.db.Kind(name), "alice", stuck.All)
		for s.Context().Err() == nil && entry.RequestRejection(s.Context(), view, "given up") != nil {
			time.Sleep(10 * time.Millisecond)
		}
	}
}

// on opens the services of the transfer, and returns its steps.
func (l lostTransfer) on(s scene) failover {
	g := newGate(s.db, func(namespace, key string) bool {
		return key == l.held || l.held == "slot" && namespace == envelope.TimersOf(l.name)
	})
	g.failFirst.Store(l.reread)
	s.db = g
	sender, receiver := l.open(s)
	var operating sync.WaitGroup

	before := func() {
		s.submit(sender, "alice", "deposit", add{N: 100}, nil)
		if l.known {
			s.submit(receiver, "bob", "opening", add{}, nil)
		}
		s.settle(sender)
	}
	during := func() {
		s.submit(sender, "alice", "lost", add{N: lostAmount, To: "bob"}, nil)
		if l.operator != nil {
			operating.Go(func() { l.operator(s, l.name, sender) })
		}
		s.await("the commit of "+l.name, g.isHolding)
	}
	promoted := func() {
		g.open()
		operating.Wait()
		s.await("the end of the commit of "+l.name, func() bool { return !g.isHolding() })
		s.submit(sender, "alice", "kept", add{N: 5, To: "bob"}, nil)
	}
	after := func() {
		s.settle(sender)
		s.settle(sender) // A timer that moves to a finer slot may escape one listing.

		wantOfBob := "[5]"
		if l.known {
			wantOfBob = "[0 5]"
		}
		got := fmt.Sprint(l.name, ": ", s.amounts(sender, "alice"), s.amounts(receiver, "bob"))
		assert.DeepEqual(s, got, fmt.Sprint(l.name, ": [100 5]", wantOfBob))
	}
	return failover{before, during, promoted, after}
}

// open returns the services of alice and bob, which may be the same.
func (l lostTransfer) open(s scene) (sender, receiver *counters) {
	check := func(c add) error {
		if c == (add{N: lostAmount}) {
			return l.answer
		}
		return nil
	}

	d, destination := checkedCounter(l.name, check), l.name
	if l.via == byRoute || l.via == byTimer {
		destination += ".bank"
		receiver = open(s, checkedCounter(destination, check))
	}
	if l.via != byMessage {
		d.Messages = nil
		d.Views = append(d.Views, goferry.Route("pay", destination, l.rule))
	}

	sender = open(s, d)
	if receiver == nil {
		receiver = sender
	}
	return sender, receiver
}

func (l lostTransfer) rule(e entry) (sends []goferry.Send[add, add]) {
	for _, debit := range e.Events {
		if debit.To == "" {
			continue
		}
		send := goferry.Send[add, add]{To: debit.To, Command: add{N: debit.N}, IfRejected: []add{{N: debit.N}}}
		if l.via == byTimer {
			send.At = e.Time
		}
		sends = append(sends, send)
	}
	return sends
}

// undoneDetour has a message that stays stuck, and one behind it whose delivery is lost. The next message
// to the same key must not overtake that one.
func undoneDetour(s scene) failover {
	var detached, repaired atomic.Bool
	service := open(s, checkedCounter("detour", func(c add) error {
		if c == (add{N: 1}) && !repaired.Load() || c == (add{N: 2}) && !detached.Load() {
			return errBroken
		}
		return nil
	}))

	before := func() {
		s.submit(service, "alice", "deposit", add{N: 100}, nil)
		s.submit(service, "alice", "stuck", add{N: 1, To: "carol"}, nil)
		s.submit(service, "alice", "first", add{N: 2, To: "bob"}, nil)
	}
	during := func() {
		detached.Store(true)
		s.await("the detour", func() bool { return s.amounts(service, "bob") == "[2]" })
	}
	promoted := func() { s.submit(service, "alice", "second", add{N: 3, To: "bob"}, nil) }
	after := func() {
		s.await("the second message", func() bool { return strings.Contains(s.amounts(service, "bob"), "3") })
		repaired.Store(true)
		s.settle(service)
		assert.DeepEqual(s, "detour: "+s.amounts(service, "bob"), "detour: [2 3]")
	}
	return failover{before, during, promoted, after}
}

// steadyTransfers moves money in a circle throughout the failover, and checks its sum.
func steadyTransfers(s scene, via carrier) failover {
	const keys, deposit = 4, 1000
	service, _ := lostTransfer{name: fmt.Sprint("steady", via), via: via}.open(s)
	var transferring sync.WaitGroup
	ctx, stop := context.WithCancel(s.Context())
	s.Cleanup(transferring.Wait)

	before := func() {
		for key := range keys {
			s.submit(service, fmt.Sprint(key), "deposit", add{N: deposit}, nil)
		}
	}
	during := func() {
		for key := range keys {
			transferring.Go(func() {
				for id := 0; ctx.Err() == nil; id++ {
					// Any outcome conserves money.
					_, _ = service.Submit(s.Context(), fmt.Sprint(key), fmt.Sprint(id), add{N: 1 + key, To: fmt.Sprint((key + 1) % keys)})
					time.Sleep(20 * time.Millisecond)
				}
			})
		}
	}
	after := func() {
		stop()
		transferring.Wait()
		s.settle(service)

		sum := 0
		for key := range keys {
			balance, _, err := service.State(s.Context(), fmt.Sprint(key))
			assert.Must(s, err)
			sum += balance
		}
		assert.DeepEqual(s, sum, keys*deposit)
	}
	return failover{before, during, func() {}, after}
}

// amounts lists the entries of key by the amount of their event, or by their rejection.
func (s scene) amounts(service *counters, key string) string {
	s.Helper()
	history, err := service.History(s.Context(), key, 0, 10)
	assert.Must(s, err)

	var all []string
	for _, e := range history {
		text := string(e.Rejection)
		for _, event := range e.Events {
			text += fmt.Sprint(event.N)
		}
		all = append(all, text)
	}
	return fmt.Sprint(all)
}
