package goferry_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
)

var accounts = []string{"a", "b", "c"}

// order is a client's request. Its ID is its index in the simulation.
type order struct {
	key     string
	command Command
}

type process struct {
	*Bank
	faults *faults.Faults
}

// simulation is two processes of varying versions on one unreliable database.
type simulation struct {
	db      goferry.DB
	running [2]process
	started []process
	orders  []order
	seen    recorder
	clients sync.WaitGroup

	mu      sync.Mutex
	answers map[int][]Entry // guarded by mu
}

// L73, L75 and L76.
func TestSimulation(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			s := &simulation{db: goferry.Memory(), answers: map[int][]Entry{}}
			defer s.clients.Wait()
			s.start(t, 0)
			s.start(t, 1)
			for id, key := range accounts {
				s.orders = append(s.orders, order{key, Deposit{700}})
				s.send(t, id)
			}
			for range rapid.IntRange(10, 40).Draw(t, "steps") {
				rapid.SampledFrom([]func(*rapid.T){s.order, s.wait, s.order, s.resend, s.crash}).Draw(t, "step")(t)
			}
			s.check(t)
		})
	})
}

func (s *simulation) start(t *rapid.T, i int) {
	rate := faults.Rate{P: rapid.SampledFrom([]float64{0.2, 0.05, 0}).Draw(t, "fault rate")}
	reads := faults.Mix{Throttle: rate, Lost: rate, Latency: faults.Latency{Max: 5 * time.Millisecond}}
	writes := reads
	writes.Late, writes.CrashAfter = rate, rapid.IntRange(0, 30).Draw(t, "crash after")
	f := faults.New(faults.Plan{Seed: rapid.Uint64().Draw(t, "seed"), Read: reads, List: reads, Commit: writes, Clear: writes})
	d := bank(goferry.Subscription("seen", s.seen.handle))
	d.Version, d.Lanes.MaxInFlight = rapid.IntRange(0, 2).Draw(t, "version"), rapid.IntRange(1, 3).Draw(t, "slots")
	s.running[i] = process{open(t, goferry.WithFaults(s.db, f), d), f}
	s.started = append(s.started, s.running[i])
}

func (p process) kill() {
	p.faults.Crash()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = p.Close(ctx)
}

func (s *simulation) crash(t *rapid.T) {
	i := rapid.IntRange(0, 1).Draw(t, "process")
	s.running[i].kill()
	s.start(t, i)
}

func (s *simulation) wait(t *rapid.T) {
	time.Sleep(rapid.SampledFrom([]time.Duration{30, 3, 300, 5000}).Draw(t, "ms") * time.Millisecond)
}

func (s *simulation) order(t *rapid.T) {
	account, cents := rapid.SampledFrom(accounts), 100*rapid.IntRange(1, 8).Draw(t, "amount")
	commands := []Command{Transfer{account.Draw(t, "to"), cents}, Withdraw{cents}, Deposit{cents}}
	s.orders = append(s.orders, order{account.Draw(t, "key"), rapid.SampledFrom(commands).Draw(t, "command")})
	s.send(t, len(s.orders)-1)
}

func (s *simulation) resend(t *rapid.T) { s.send(t, rapid.IntRange(0, len(s.orders)-1).Draw(t, "ID")) }

func (s *simulation) send(t *rapid.T, id int) {
	p, o := s.running[rapid.IntRange(0, 1).Draw(t, "process")], s.orders[id]
	s.clients.Go(func() { _ = s.ask(p.Bank, id, o) })
}

// ask records the answer to an order, or returns why there is none.
func (s *simulation) ask(b *Bank, id int, o order) error {
	result, err := b.Submit(context.Background(), o.key, fmt.Sprint(id), o.command)
	if _, rejected := errors.AsType[goferry.Rejection](err); err != nil && !rejected {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answers[id] = append(s.answers[id], result.Entry)
	return nil
}

// check repeats every order on a healthy process, and only then lets the last late writes arrive.
func (s *simulation) check(t *rapid.T) {
	s.clients.Wait()
	s.running[0].kill()
	s.running[1].kill()
	healthy, money := open(t, s.db, bank(goferry.Subscription("seen", s.seen.handle))), 0
	for id, o := range s.orders {
		if err := s.ask(healthy, id, o); err != nil {
			t.Fatal(err)
		}
		first := s.answers[id][0]
		for _, answer := range s.answers[id] {
			if fmt.Sprint(answer) != fmt.Sprint(first) {
				t.Fatalf("one ID has two answers: %v and %v", first, answer)
			}
		}
		if _, internal := o.command.(Transfer); !internal && len(first.Events) > 0 {
			money = evolve(money, first.Events[0])
		}
	}
	for _, p := range s.started {
		p.faults.Land()
	}
	settle(t, healthy)
	for _, key := range accounts {
		money -= s.balance(t, healthy, key)
	}
	if money != 0 {
		t.Fatalf("money is not conserved: off by %d", money)
	}
}

// balance also checks that the subscriber got every entry, and none before its predecessors.
func (s *simulation) balance(t *rapid.T, b *Bank, key string) int {
	balance, length, err := b.State(t.Context(), key)
	if err != nil || balance < 0 {
		t.Fatalf("got balance %d, %v", balance, err)
	}
	var next int64
	for _, offset := range s.seen.of(key) {
		if offset > next {
			t.Fatalf("the subscriber got offset %d before %d", offset, next)
		}
		next = max(next, offset+1)
	}
	equal(t, next, length)
	return balance
}
