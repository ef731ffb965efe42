package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type booking struct{ show, guest string }

// seat applies one input to the guests of a show. A repeated input gets its first result.
func seat(guests []string, b booking) (next []string, number int, changed bool) {
	if i := slices.Index(guests, b.guest); i >= 0 {
		return guests, i + 1, false
	}
	return append(slices.Clip(guests), b.guest), len(guests) + 1, true
}

type Store = backends.ViewStore[string, []string]

var (
	retry  = schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))
	commit = fold.New[*backends.Error](func(b booking) string { return b.guest }, Store.Read, backends.Step(seat), Store.Commit, retry)
	write  = projected.WholeRecord(commit, backends.Record[[]string].Pending, Store.Project)
)

func main() {
	ctx := context.Background()
	store := memory.New[string](func(guests []string) int { return len(guests) }) // The view counts the guests.
	lanes := ferry.PerKey(ferry.Config{}, func(b booking) string { return b.show }, write.Provide(store).Call)
	defer lanes.Close(ctx)

	for _, guest := range []string{"ann", "bob", "ann"} {
		outcome, err := lanes.Submit(ctx, booking{"friday", guest})
		fmt.Println(guest, outcome.Result, outcome.Status, err) // Ann gets seat 1 both times.
	}
}
