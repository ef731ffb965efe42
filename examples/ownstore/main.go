package main

import (
	"context"
	"fmt"
	"iter"
	"maps"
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
	version int
	guests  []string
	pending bool // The view is stale.
}

// seat is the step. It must detect duplicates, and must not modify r's slices.
func seat(r record, b booking) (next record, number int, changed bool) {
	if i := slices.Index(r.guests, b.guest); i >= 0 {
		return r, i + 1, false
	}
	r.guests, r.pending = append(slices.Clip(r.guests), b.guest), true
	return r, len(r.guests), true
}

// store stands for yours: anything with a conditional write.
type store struct {
	mu      sync.Mutex
	records map[string]record
	view    map[string][]string
}

func (s *store) read(_ context.Context, show string) (record, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.records[show], nil
}

// commit writes the record, and leaves the view alone.
func (s *store) commit(_ context.Context, show string, read, next record) (record, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.records[show].version != read.version {
		return record{}, &backends.Error{Class: backends.ErrConflict}
	}
	next.version = read.version + 1
	s.records[show] = next
	return next, nil
}

// project writes the view and clears the record's flag, unless the record has changed.
func (s *store) project(_ context.Context, show string, r record) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.records[show].version != r.version {
		return &backends.Error{Class: backends.ErrConflict}
	}
	s.view[show] = r.guests
	s.records[show] = record{version: r.version + 1, guests: r.guests}
	return nil
}

// pendingKeys lists the shows whose view is stale. In a database, it is a query on the flag.
func (s *store) pendingKeys(context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		s.mu.Lock()
		records := maps.Clone(s.records)
		s.mu.Unlock()

		for show, r := range records {
			if r.pending && !yield(show, nil) {
				return
			}
		}
	}
}

var (
	retry  = schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))
	commit = fold.New[error](func(b booking) string { return b.guest }, (*store).read, seat, (*store).commit, retry)
	write  = projected.WholeRecord(commit, func(r record) bool { return r.pending }, (*store).project)
)

// startSweeper updates stale views in the background, such as the view of a process that crashed after its commit.
func startSweeper(s *store) (stop func()) {
	sweeper := projected.NewSweeper(write, s, (*store).pendingKeys)

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { sweeper.Run(ctx) })

	return func() {
		cancel()
		running.Wait()
	}
}

func main() {
	ctx := context.Background()
	s := &store{records: map[string]record{}, view: map[string][]string{}}

	stopSweeper := startSweeper(s)
	defer stopSweeper()

	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(b booking) string { return b.show }, write.Provide(s).Call)
	defer lanes.Close(ctx)

	for _, guest := range []string{"ann", "bob", "ann"} {
		outcome, err := lanes.Submit(ctx, booking{"friday", guest})
		fmt.Println(guest, outcome.Result, outcome.Status, err) // Ann gets seat 1 both times.
	}
}
