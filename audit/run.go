package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/sourcegraph/conc/pool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/pace"
	"github.com/goferry/goferry/schedule"
)

// defaultConcurrency is the default of View.Concurrency.
const defaultConcurrency = 8

// backoff is the schedule for retrying a comparison or a repair, after a concurrent write or a failure of the store.
var backoff = schedule.Exponential(5 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))

// errPending is the result of a repair that a concurrent commit has taken over: the commit has made the entry
// pending, so its projection will write the entry. The entry is reported as [Late].
var errPending = errors.New("audit: the entry is pending")

// mode says whether a run repairs the damage that it finds.
type mode int

const (
	verifyOnly      mode = iota // The mode of Verify.
	verifyAndRepair             // The mode of Rebuild.
)

// repairFunc is the type of the Write, Replace and Remove functions of a [View].
type repairFunc[K, ID comparable] func(ctx context.Context, key K, ids []ID) (unrepaired map[ID]error, err error)

// run is one call of Verify or Rebuild. It audits several keys at once, and adds up their results.
type run[K, ID comparable] struct {
	view    View[K, ID]
	mode    mode
	limiter *pace.Pace // Applies View.Rate to the repairs of all keys together.

	mu       sync.Mutex
	summary  Summary // guarded by mu
	firstErr error   // guarded by mu
}

// audit implements Verify and Rebuild.
func (v View[K, ID]) audit(ctx context.Context, keys iter.Seq2[K, error], mode mode) (Summary, error) {
	if v.Compare == nil {
		panic("audit: View.Compare is nil")
	}

	r := &run[K, ID]{view: v, mode: mode, limiter: pace.New(v.Rate)}
	if !v.RemoveOrphans {
		r.view.Remove = nil
	}
	r.auditKeys(ctx, keys)

	// The goroutines of the run have ended, so its results can be read without r.mu.
	// The error of ctx takes precedence over the errors of single keys.
	if err := cmp.Or(ctx.Err(), r.firstErr); err != nil {
		return r.summary, fmt.Errorf("audit: incomplete, %d keys have failed: %w", r.summary.Failed, err)
	}
	return r.summary, nil
}

// auditKeys audits keys concurrently, and starts no more once ctx has ended. It returns when every key that it has
// started is done. An error of the listing counts as a failed key.
func (r *run[K, ID]) auditKeys(ctx context.Context, keys iter.Seq2[K, error]) {
	workers := pool.New().WithMaxGoroutines(cmp.Or(r.view.Concurrency, defaultConcurrency))
	defer workers.Wait()

	for key, err := range keys {
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			r.addResult(Summary{Failed: 1}, err)
			continue
		}

		workers.Go(func() {
			if err := r.auditKey(ctx, key); err != nil {
				r.addResult(Summary{Failed: 1}, err)
				return
			}
			r.addResult(Summary{Keys: 1}, nil)
		})
	}
}

// auditKey compares one key. It reports and repairs each page of differences before it asks for the next, so that it
// holds only one page in memory. It returns the error of the comparison; errors of repairs go to addResult.
func (r *run[K, ID]) auditKey(ctx context.Context, key K) error {
	// A retry starts again at the first page, and would count the findings of a reported page twice. So the comparison
	// is retried only until its first page has been reported.
	reported := false
	untilReported := backoff.While(func(error) bool { return !reported })

	return retry(ctx, untilReported, func(ctx context.Context) error {
		for page, err := range r.view.Compare(ctx, key) {
			if err != nil {
				return err
			}
			reported = true
			r.handlePage(ctx, key, page)
		}
		return nil
	})
}

// handlePage counts one page of the comparison of key, and handles each class of its differences.
func (r *run[K, ID]) handlePage(ctx context.Context, key K, page backends.Comparison[ID]) {
	r.addResult(Summary{Entries: page.Entries, Trimmed: page.Trimmed}, nil)

	r.handleFindings(ctx, key, Late, page.Late, nil)
	r.handleFindings(ctx, key, Missing, page.Missing, r.view.Write)
	r.handleFindings(ctx, key, Different, page.Different, r.view.Replace)
	r.handleFindings(ctx, key, Orphaned, page.Orphaned, r.view.Remove)
}

// handleFindings reports a finding with this verdict for each of ids. In a Rebuild it first repairs the entries,
// unless repair is nil.
func (r *run[K, ID]) handleFindings(ctx context.Context, key K, verdict Verdict, ids []ID, repair repairFunc[K, ID]) {
	if len(ids) == 0 {
		return
	}

	var unrepaired map[ID]error // The errors of single entries.
	var repairErr error         // An error that applies to all entries.
	shouldRepair := r.mode == verifyAndRepair && repair != nil
	if shouldRepair {
		unrepaired, repairErr = r.runRepair(ctx, key, ids, repair)
	}

	var summary Summary
	firstErr := repairErr
	for _, id := range ids {
		finding := Finding[K, ID]{Key: key, ID: id, Verdict: verdict, Err: cmp.Or(repairErr, unrepaired[id])}
		finding.Mended = shouldRepair && finding.Err == nil
		if errors.Is(finding.Err, errPending) {
			finding.Verdict = Late
			finding.Err = nil
		}

		firstErr = cmp.Or(firstErr, finding.Err)
		summary = summary.plus(finding.summary())
		if r.view.OnFinding != nil {
			r.view.OnFinding(finding)
		}
	}
	r.addResult(summary, firstErr)
}

// runRepair waits for the rate limit, and then calls repair, with retries. It returns the result of the last attempt.
func (r *run[K, ID]) runRepair(
	ctx context.Context, key K, ids []ID, repair repairFunc[K, ID],
) (unrepaired map[ID]error, err error) {
	if err := r.waitForRate(ctx, len(ids)); err != nil {
		return nil, err
	}

	err = retry(ctx, backoff, func(ctx context.Context) (err error) {
		unrepaired, err = repair(ctx, key, slices.Clone(ids)) // A callback may modify its slice.
		return err
	})
	return unrepaired, err
}

// waitForRate blocks until View.Rate allows this many entries to be repaired. It fails at once if the wait would
// outlast the deadline of ctx.
func (r *run[K, ID]) waitForRate(ctx context.Context, entries int) error {
	inTime, err := r.limiter.Wait(ctx, entries)
	if err != nil {
		return err
	}
	if !inTime {
		return context.DeadlineExceeded
	}
	return nil
}

// addResult adds counts to the summary of the run, and keeps err if it is the run's first error.
func (r *run[K, ID]) addResult(counts Summary, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.summary = r.summary.plus(counts)
	r.firstErr = cmp.Or(r.firstErr, err)
}

// retry calls the function attempt, and retries it on the schedule s. That function runs the user's code, so a panic is
// returned as an error.
func retry(ctx context.Context, s schedule.Schedule, attempt func(context.Context) error) (err error) {
	defer failure.Recover(&err)

	_, err = schedule.Retry(ctx, s, func(ctx context.Context) (struct{}, error) { return struct{}{}, attempt(ctx) })
	return err
}
