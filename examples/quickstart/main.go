package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type Entry struct {
	ID, Account string
	Cents       int
}

func (e Entry) Ident() string { return e.ID } // The idempotency key, unique within an account.
func (e Entry) Key() string   { return e.Account }

// Store holds a balance and an append-only log for each account.
type Store = backends.LogStore[string, int, string, Entry]

// add applies a new entry.
func add(balance int, e Entry, offset int64) (next int, stored Entry, result int64, accepted bool) {
	return balance + e.Cents, e, offset, true
}

// duplicate returns the result for an entry that is already in the log.
func duplicate(e backends.At[string, Entry]) int64 { return e.Pos }

var statement sync.Map // The view: one row per account and ID.

// put may receive a row more than once, so it must be idempotent.
func put(_ Store, _ context.Context, account string, rows []backends.At[string, Entry]) []error {
	for _, row := range rows {
		statement.LoadOrStore([2]string{account, row.ID}, row.Entry)
	}
	return make([]error, len(rows))
}

var write = projected.OnLogs(Entry.Ident, add, duplicate,
	schedule.Exponential(10*time.Millisecond).Capped(200*time.Millisecond).Jittered().And(schedule.Recurs(10)),
	projected.Tail("statement", put))

func main() {
	ctx := context.Background()
	store := memory.NewLogOf[Store]()
	lanes := ferry.PerKey(ferry.Config{}, Entry.Key, write.Provide(store).Call)
	defer lanes.Close(ctx)

	outcome, err := lanes.Submit(ctx, Entry{ID: "e1", Account: "acme", Cents: 5})
	fmt.Println(outcome.Status, outcome.Result, err) // projected 0 <nil>
}
