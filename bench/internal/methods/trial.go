package methods

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/outbox"
)

// The names of the figures in a sample. Both are for doing a job once.
const (
	millis   = "ms"
	requests = "requests"
)

// trial is a job on the ledger of one contender.
type trial struct {
	job
	ledger ledger
	// takeRequests returns the requests since it was last called. It is nil if they are not counted.
	takeRequests func() int

	written int // The lines that each key has been given.
	calls   int // How often the job has been done.

	// What the timed calls of this round have taken.
	spent time.Duration
	sent  int
}

func keyOf(number int) string { return fmt.Sprintf("account%04d", number) }

// idOf returns an ID with the length of a UUID. IDs ascend, so a listing of a bucket has the lines in their order.
func idOf(n int) string { return fmt.Sprintf("%036d", n) }

func lineOf(n int) line { return line{N: n, Cents: centsPerLine} }

// prepare fills the ledger. It then does the job once, which opens connections and prepares statements.
func (t *trial) prepare(ctx context.Context) error {
	if err := t.add(ctx, t.rows); err != nil {
		return err
	}
	return t.do(t, ctx)
}

// measure does the job once, and again until so much time has passed.
func (t *trial) measure(ctx context.Context, lasts time.Duration) (load.Sample, error) {
	t.spent, t.sent = 0, 0
	before, began := t.calls, time.Now()

	for t.calls == before || time.Since(began) < lasts {
		if err := t.do(t, ctx); err != nil {
			return load.Sample{}, err
		}
	}

	calls := float64(t.calls - before)
	return load.Sample{
		PerSecond: calls / t.spent.Seconds(),
		Counts:    map[string]float64{millis: 1000 * t.spent.Seconds() / calls, requests: float64(t.sent) / calls},
	}, nil
}

// timed runs the part of a job that is measured.
func (t *trial) timed(call func()) {
	if t.takeRequests != nil {
		t.takeRequests()
		defer func() { t.sent += t.takeRequests() }()
	}

	began := time.Now()
	call()
	t.spent += time.Since(began)
	t.calls++
}

// add gives each key so many more lines.
func (t *trial) add(ctx context.Context, perKey int) error {
	const atOnce = 1000 // An outbox refuses what exceeds its queue.

	for some := range slices.Chunk(t.nextDeposits(perKey), atOnce) {
		if _, err := t.ledger.submit(ctx, some, false); err != nil {
			return err
		}
	}
	return nil
}

// nextDeposits returns so many new deposits for each key. The keys take turns.
func (t *trial) nextDeposits(perKey int) (deposits []deposit) {
	for range perKey {
		t.written++
		for key := range t.keys {
			d := deposit{Account: keyOf(key), ID: idOf(t.written)}
			if t.written == 1 {
				d.Notes = t.notes
			}
			deposits = append(deposits, d)
		}
	}
	return deposits
}

// allLines reads a key in pages of this size.
func (t *trial) allLines(ctx context.Context, key string, size int) (all []outbox.Entry[line], err error) {
	for cursor := ""; ; {
		page, next, err := t.ledger.page(ctx, key, cursor, size)
		all = append(all, page...)
		if err != nil || next == "" {
			return all, err
		}
		cursor = next
	}
}
