// Objectstore builds a pipeline on a bucket that has only conditional writes of single objects, as S3 has.
// docs/own-store.md explains it.
package main

import (
	"context"
	"fmt"
	"log"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type booking struct{ show, guest string }

type record struct {
	ETag    string `json:"-"` // of the object that was read; empty if there is none
	Version int    // counts the commits, so that the content and its ETag never repeat
	Pending bool
	Guests  []string
}

// seat is the step. It marks the record as pending whenever it changes it.
func seat(r record, b booking) (next record, number int, changed bool) {
	if i := slices.Index(r.Guests, b.guest); i >= 0 {
		return r, i + 1, false
	}
	r.Guests = append(slices.Clip(r.Guests), b.guest)
	r.Pending = true
	return r, len(r.Guests), true
}

var (
	retry  = schedule.Exponential(20 * time.Millisecond).Capped(time.Second).Jittered().And(schedule.Recurs(20))
	commit = fold.New[*backends.Error](func(b booking) string { return b.guest }, (*store).read, seat, (*store).commit, retry)
	write  = projected.WholeRecord(commit, func(r record) bool { return r.Pending }, (*store).project)
)

// library is what you would export.
type library struct {
	*ferry.Ferry[string, booking, projected.Outcome[*backends.Error, int]]
	stopSweeper func()
}

func open(b bucket, cfg ferry.Config) *library {
	s := &store{bucket: b}
	cfg.Values = ferry.NoValues
	lanes := ferry.PerKey(cfg, func(b booking) string { return b.show }, write.Provide(s).Call)

	sweeper := projected.NewSweeper(write, s, (*store).pendingKeys)
	sweeper.Every = schedule.Spaced(30 * time.Second) // Each round lists the whole bucket.
	sweeper.OnRound = func(_ projected.Round, err error) {
		if err != nil {
			log.Print("sweep: ", err)
		}
	}

	ctx, cancel := context.WithCancel(context.Background())
	var sweeping sync.WaitGroup
	sweeping.Go(func() { _ = sweeper.Run(ctx) }) // It returns only when ctx ends.
	return &library{Ferry: lanes, stopSweeper: func() {
		cancel()
		sweeping.Wait()
	}}
}

// Close finishes the accepted bookings. Another process's sweeper, or the next start, finishes pending views.
func (l *library) Close(ctx context.Context) error {
	defer l.stopSweeper()
	return l.Ferry.Close(ctx)
}

func main() {
	ctx := context.Background()
	bookings := open(newFakeBucket(), ferry.Config{})
	defer bookings.Close(ctx)

	for _, guest := range []string{"ann", "bob", "ann"} {
		outcome, err := bookings.Submit(ctx, booking{"friday", guest})
		fmt.Println(guest, outcome.Result, outcome.Status, err)
	}
}
