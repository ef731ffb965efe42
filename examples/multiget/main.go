// Multiget writes once to each of 10,000 keys, on a simulated store that allows 200 read calls a second.
// Lanes cannot batch that, because no two inputs share a key. So the pipeline's Read goes through a
// ferry.Lookup, which gathers the reads of many keys into one multi-get.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/schedule"
)

type visit struct {
	page  int
	guest string
}

type record struct {
	version int
	guests  []string
}

func addGuest(r record, v visit) (next record, number int, changed bool) {
	if i := slices.Index(r.guests, v.guest); i >= 0 {
		return r, i + 1, false
	}
	r.guests = append(slices.Clip(r.guests), v.guest)
	return r, len(r.guests), true
}

// client is the environment of the pipeline.
type client struct {
	*store
	reads *ferry.Ferry[struct{}, int, ferry.Found[record]]
}

// read returns the zero record for a key that the store does not have, as a FoldWrite requires. The error of
// the lookup wraps the store's, so the pipeline still retries a throttled read.
func (c client) read(ctx context.Context, page int) (record, error) {
	found, err := c.reads.Submit(ctx, page)
	return found.Value, err
}

var (
	// The waits are longer than usual, because a throttled read must wait for the quota's next second.
	retry  = schedule.Exponential(50 * time.Millisecond).Jittered().And(schedule.Recurs(8))
	commit = fold.New[*backends.Error](func(v visit) string { return v.guest }, client.read, addGuest, client.put, retry)
)

// visitAll records a visit of guest to each page.
func visitAll(ctx context.Context, s *store, pages int, guest string) error {
	// Reads collect only while all slots of the lookup are busy. So it has few, and the lanes have many.
	reads := ferry.Lookup(ferry.Config{MaxInFlight: 4, MaxBatch: 100, Values: ferry.NoValues}, s.getMany)
	defer reads.Close(ctx)
	lanes := ferry.PerKey(ferry.Config{MaxInFlight: 256, Values: ferry.NoValues}, func(v visit) int { return v.page }, commit.Provide(client{s, reads}).Call)
	defer lanes.Close(ctx)

	visits := make([]visit, pages)
	for page := range visits {
		visits[page] = visit{page, guest}
	}
	_, errs := lanes.SubmitAll(ctx, visits)
	return errors.Join(errs...)
}

func main() {
	const pages = 10_000
	s := newStore()
	if err := visitAll(context.Background(), s, pages, "ann"); err != nil {
		log.Fatal(err)
	}
	fmt.Printf("Wrote %d keys with %d read calls. One call per key would have taken %d s of the quota.\n",
		pages, s.readCalls, pages/readQuota)
}
