package service

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/callctx"
	"github.com/goferry/goferry/internal/pipeline/fair"
	"github.com/goferry/goferry/schedule"
)

func (s *Service) SubmitAll(ctx context.Context, requests []Request) ([]Result, []error) {
	all := make([]submission, len(requests))
	var runs [][]*submission
	index := map[string]int{}
	for i, r := range requests {
		all[i].request, all[i].err = s.newRequest(ctx, r)
		if _, ok := index[r.Key]; !ok {
			index[r.Key], runs = len(runs), append(runs, nil)
		}
		runs[index[r.Key]] = append(runs[index[r.Key]], &all[i])
	}
	var running sync.WaitGroup
	spare := callctx.WithSpare(ctx, s.lanes)
	for _, run := range runs {
		release := s.bulk.acquire(ctx, len(run)) // Here, so that waiting keys take no goroutines.
		running.Go(func() { s.submitKey(spare, run, release) })
	}
	running.Wait()

	results, errs := make([]Result, len(all)), make([]error, len(all))
	for i, one := range all {
		if errs[i] = one.err; one.err == nil {
			results[i], errs[i] = s.answer(one.request, *one.out)
		}
	}
	return results, errs
}

// submission is a request of SubmitAll, and what became of it.
type submission struct {
	request
	out *outcome // nil unless it was queued
	err error
}

// submitKey submits the requests of one key, a batch at a time. It holds the slots for the first.
func (s *Service) submitKey(ctx context.Context, run []*submission, release func(succeeded bool)) {
	for {
		batch := run[:min(len(run), s.bulk.batch)]
		stored := s.submitBatch(ctx, batch)
		release(stored == len(batch))
		if run = run[stored:]; stored < len(batch) || len(run) == 0 {
			break
		}
		release = s.bulk.acquire(ctx, len(run))
	}
	for _, rest := range run {
		if rest.err == nil && rest.out == nil {
			rest.err = &ferry.Error{Key: rest.To, Err: ErrSkipped}
		}
	}
}

// submitBatch returns the number of requests before the first that failed.
func (s *Service) submitBatch(ctx context.Context, batch []*submission) (stored int) {
	var requests []request
	for _, one := range batch {
		if one.err == nil {
			one.err = s.admitRequest(ctx, one.request, nil)
		}
		if one.err != nil {
			break
		}
		requests = append(requests, one.request)
	}
	for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		rest, previous := batch[stored:], (*link)(nil)
		for i := stored; i < len(requests) && len(requests) > 1; i++ {
			requests[i].link = &link{previous: previous}
			previous = requests[i].link
		}
		n, err := s.submitRun(ctx, requests[stored:], func(i int, out outcome, err error) {
			if !errors.Is(err, callctx.ErrNoSpare) {
				rest[i].out, rest[i].err = &out, err
			}
		})
		switch stored += n; {
		case errors.Is(err, errNoRoom):
			if rest[n].err = s.admitRequest(ctx, rest[n].request, rest[n].out.Result.row.Entry); rest[n].err != nil {
				return stored
			}
			for i := range requests {
				requests[i].admitted = true
			}
		case !errors.Is(err, callctx.ErrNoSpare):
			return stored
		case n == 0:
			_ = schedule.Sleep(ctx, pause) // The lanes report the end of ctx.
		}
	}
}

// submitRun queues requests of one key together, and passes the outcome of each to report. It returns
// the number of requests before the first that failed, and the error of that one.
func (s *Service) submitRun(ctx context.Context, requests []request, report func(i int, out outcome, err error)) (stored int, first error) {
	outs, errs := s.lanes.SubmitAll(ctx, requests)
	for i, out := range outs {
		if report(i, out, s.explain(errs[i])); first == nil {
			if first = cmp.Or(errs[i], out.Result.err); first == nil {
				stored++
			}
		}
	}
	return stored, first
}

// link keeps a request of SubmitAll behind its predecessors, which may be in a batch that fails. To
// look up only the previous ID, as messages do, is not enough: that request may be an old duplicate.
type link struct {
	previous *link // nil for the first request
	// proof is an ID whose presence in the log shows that this request and its predecessors are stored.
	// It is "" if they were stored before, and nil if that is not known. Each attempt replaces it.
	proof atomic.Pointer[string]
}

var proven = new("")

// needs returns the proof of the predecessors. l may be nil.
func (l *link) needs() *string {
	if l == nil || l.previous == nil {
		return proven
	}
	return l.previous.proof.Load()
}

// refs adds to ids what advance looks up beyond the IDs of its batch.
func (l *link) refs(ids []string) []string {
	if proof := l.needs(); proof != nil && proof != proven {
		return append(ids, *proof)
	}
	return ids
}

// advance reports whether log holds the predecessors of the request with id, and sets its proof.
func (l *link) advance(log envelope.Log, id string) (inOrder bool) {
	proof := l.needs()
	if inOrder = proof != nil; inOrder && proof != proven {
		_, inOrder = log.Find(*proof)
	}
	if row, found := log.Find(id); !inOrder {
		proof = nil
	} else if !found || row.Pos >= log.Len-int64(len(log.Added())) {
		proof = &id
	}
	l.proof.Store(proof)
	return inOrder
}

// All calls of SubmitAll share bulkSlots, each for one key and up to perSlot requests. That bounds the
// transactions that other callers wait for. Keys that hang stop counting after a second.
const bulkSlots, perSlot = 256, 16

type bulkLimit struct {
	batch int // the most requests of a key that are queued at once
	slots *fair.Pool
	turn  chan struct{} // held while collecting slots, so that callers cannot each hold too few
}

func newBulkLimit(maxBatch int) bulkLimit {
	if maxBatch <= 0 {
		maxBatch = 256
	}
	return bulkLimit{maxBatch, fair.NewPool(bulkSlots, 16*bulkSlots, time.Second), make(chan struct{}, 1)}
}

// acquire waits for the slots of the next batch of so many requests, or until ctx ends.
func (b bulkLimit) acquire(ctx context.Context, requests int) (release func(succeeded bool)) {
	var held []*fair.Slot
	select {
	case b.turn <- struct{}{}:
		for len(held)*perSlot < min(requests, b.batch, bulkSlots*perSlot) {
			slot, err := b.slots.Acquire(ctx)
			if err != nil {
				break
			}
			held = append(held, slot)
		}
		<-b.turn
	case <-ctx.Done():
	}
	return func(succeeded bool) {
		for _, slot := range held {
			b.slots.Release(slot, succeeded)
		}
	}
}
