package bucket

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
)

// tally has what the callers got.
type tally struct {
	lasts time.Duration
	end   time.Time

	// mu guards all fields below while callers run.
	mu      sync.Mutex
	numbers map[string][]int // Those of the answers' lines, by key.
	failed  []deposit
	waits   []time.Duration // Of the calls that were answered.
	inTime  int             // The calls that were answered before the end.
}

func newTally(lasts time.Duration) *tally {
	return &tally{lasts: lasts, end: time.Now().Add(lasts), numbers: map[string][]int{}}
}

// call submits d once.
func (t *tally) call(via process, d deposit) {
	began := time.Now()
	answer, err := via.call(d)

	t.mu.Lock()
	defer t.mu.Unlock()

	if err != nil {
		t.failed = append(t.failed, d)
		return
	}

	t.numbers[d.Key] = append(t.numbers[d.Key], answer.N)
	t.waits = append(t.waits, time.Since(began))
	if time.Now().Before(t.end) {
		t.inTime++
	}
}

// sample returns the figures, once all callers have returned. Its Errors are the failed calls.
func (t *tally) sample() load.Sample {
	sample := load.Sample{PerSecond: float64(t.inTime) / t.lasts.Seconds(), Errors: len(t.failed)}

	answered := len(t.waits)
	if answered > 0 {
		slices.Sort(t.waits)
		sample.P50 = t.waits[answered/2]
		sample.P99 = t.waits[answered*99/100]
	}

	sample.Counts = map[string]float64{
		inputsPerSecond: sample.PerSecond,
		percentFailed:   100 * float64(sample.Errors) / float64(answered+sample.Errors),
		medianWait:      inMillis(sample.P50),
	}
	return sample
}

// check resubmits the failed inputs. The n inputs of each key must then have the lines 1 to n. An input that was
// applied twice leaves a gap, and a lost commit gives two inputs the same line.
func (t *tally) check(via process) error {
	errs := atOnce(t.failed, func(d deposit) error {
		answer, err := via.insist(d)

		t.mu.Lock()
		defer t.mu.Unlock()
		t.numbers[d.Key] = append(t.numbers[d.Key], answer.N)
		return err
	})
	if err := cmp.Or(errs...); err != nil {
		return err
	}

	for key, numbers := range t.numbers {
		slices.Sort(numbers)
		for i, n := range numbers {
			if n != i+1 {
				return fmt.Errorf("key %s: got the line %d in place of %d, among %d answers", key, n, i+1, len(numbers))
			}
		}
	}
	return nil
}

func inMillis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
