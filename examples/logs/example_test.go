package main_test

import (
	"context"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// Posting is an input. An account's log keeps its cents, and the state of the log is the balance.
type Posting struct {
	ID, Account string
	Cents       int
}

func (p Posting) id() string  { return p.ID }
func (p Posting) key() string { return p.Account }

// book is the step. It answers with the posting's position in the log.
func book(balance int, p Posting, pos int64) (next, entry int, answer int64, accepted bool) {
	return balance + p.Cents, p.Cents, pos, true
}

// booked answers a duplicate.
func booked(at backends.At[string, int]) int64 { return at.Pos }

type rowKey struct{ account, id string }

type statement struct {
	balance int
	version int64
}

// store has the logs, and two maps that stand for the stores of your views.
type store struct {
	backends.LogStore[string, int, string, int]

	mu         sync.Mutex
	rows       map[rowKey]int       // guarded by mu
	statements map[string]statement // guarded by mu
}

// putRows writes a row for each entry, and returns an error or nil for each. An entry may come more than once.
func (s *store) putRows(_ context.Context, account string, entries []backends.At[string, int]) []error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, at := range entries {
		s.rows[rowKey{account, at.ID}] = at.Entry
	}
	return make([]error, len(entries))
}

// putStatement writes a statement, unless a later one is there.
func (s *store) putStatement(_ context.Context, account string, balance int, version int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if version > s.statements[account].version {
		s.statements[account] = statement{balance, version}
	}
	return nil
}

var (
	retry = schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))
	views = projected.Views(projected.Tail("rows", (*store).putRows), projected.StateView("statement", (*store).putStatement))
	write = projected.OnLogs(Posting.id, book, booked, retry, views)
)

// This is a pipeline on logs with two views. It needs no other file, and this function can be your main.
func Example() {
	s := &store{LogStore: memory.NewLog[string, int, string, int](), rows: map[rowKey]int{}, statements: map[string]statement{}}
	if err := views.Register(s, context.Background()); err != nil {
		log.Fatal(err)
	}

	ctx, stop := context.WithCancel(context.Background())
	var sweeping sync.WaitGroup
	sweeping.Go(func() { projected.NewSweeper(write, s, views.PendingKeys).Run(ctx) })
	defer sweeping.Wait()
	defer stop()

	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, Posting.key, write.Provide(s).Call)
	defer lanes.Close(ctx)

	for _, p := range []Posting{{"a", "ann", 500}, {"b", "ann", -200}, {"a", "ann", 500}} {
		outcome, err := lanes.Submit(ctx, p)
		if err != nil {
			fmt.Println("submit it again:", err)
			continue
		}
		fmt.Println(p.ID, "is at", outcome.Result) // It is durable with either status.
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Println(len(s.rows), "rows, balance", s.statements["ann"].balance)
	// Output:
	// a is at 0
	// b is at 1
	// a is at 0
	// 2 rows, balance 300
}
