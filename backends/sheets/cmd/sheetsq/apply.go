package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/schedule"
)

// enqueuePlan puts the transactions of an import into the queue, for another process to apply.
func (s *session) enqueuePlan(ctx context.Context, p plan) error {
	meter := s.newMeter("enqueued", p.changed)
	queued := 0
	for _, batch := range p.batches {
		if _, err := s.enqueue(ctx, batch); err != nil {
			return p.interrupted(queued, err)
		}
		queued += len(batch)
		meter.set(queued)
	}

	s.printf("%d rows enqueued, %d unchanged\n", p.changed, p.unchanged)
	return nil
}

// applyPlan writes the rows of an import. It applies each batch before it enqueues the next, because
// every read of the queue includes all waiting rows, and every commit goes through them.
func (s *session) applyPlan(ctx context.Context, p plan) error {
	meter := s.newMeter("applied", p.changed)
	queued := 0
	var sum sheets.Progress
	for _, batch := range p.batches {
		if _, err := s.enqueue(ctx, batch); err != nil {
			return p.interrupted(queued, err)
		}
		queued += len(batch)

		if _, err := s.processSome(ctx, &sum, sheets.ProcessOptions{}); err != nil {
			return p.interrupted(queued, err)
		}
		meter.set(sum.Done + sum.Failed)
	}

	s.printProgress(sum)
	return s.reportVerdicts(ctx, p, sum.Waiting)
}

// reportVerdicts prints how many rows of an import were written, and returns an error for each of the others.
func (s *session) reportVerdicts(ctx context.Context, p plan, waiting map[string]error) error {
	meter := s.newMeter("checked", p.changed)
	checked := 0
	var failed []error
	for _, batch := range p.batches {
		receipts, err := s.enqueue(ctx, batch) // They are there: this only asks for their verdicts.
		if err != nil {
			return err
		}

		for _, r := range receipts {
			if r.Verdict.Status != sheets.StatusDone {
				failed = append(failed, cmp.Or(waiting[r.TransactionID], fmt.Errorf("transaction %s is %s", r.TransactionID, r.Verdict)))
			}
		}
		checked += len(batch)
		meter.set(checked)
	}

	s.printf("%d rows written, %d unchanged, %d not written\n", p.changed-len(failed), p.unchanged, len(failed))
	return errors.Join(failed...)
}

// enqueue puts transactions into the queue. After an unknown outcome it sends the same ones again.
func (s *session) enqueue(ctx context.Context, batch []sheets.Transaction) ([]sheets.Receipt, error) {
	return schedule.Retry(ctx, schedule.Exponential(time.Second).Jittered().And(schedule.Recurs(5)),
		func(ctx context.Context) ([]sheets.Receipt, error) {
			return s.queue.EnqueueTasks(ctx, batch, sheets.EnqueueOptions{})
		})
}

// interrupted returns the error of an import that has stopped after so many rows.
func (p plan) interrupted(queued int, cause error) error {
	return fmt.Errorf("%d of %d rows are written or in the queue; repeat the import to finish it: %w", queued, p.changed, cause)
}
