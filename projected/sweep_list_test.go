package projected_test

import (
	"context"
	"errors"
	"iter"
	"testing"
	"time"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// scan scripts one listing, which waits before each key and before its end.
type scan struct {
	wait time.Duration
	keys int
	err  error
}

// scanResult is what became of a [scan].
type scanResult struct {
	took  time.Duration
	stuck bool
}

func (s *scan) list(ctx context.Context) iter.Seq2[int, error] {
	return func(yield func(int, error) bool) {
		for key := 0; schedule.Sleep(ctx, s.wait) == nil && key < s.keys; key++ {
			if !yield(key, nil) {
				return
			}
		}
		if s.err != nil {
			yield(0, s.err)
		}
	}
}

// runScans runs a sweeper with the default Timeout for one round per scan. Its records are never pending.
func runScans(t *testing.T, scans ...scan) (results []scanResult) {
	commit := fold.New[error](
		func(id int) int { return id },
		func(*scan, context.Context, int) (int, error) { return 0, nil },
		func(int, int) (int, int, bool) { return 0, 0, false },
		func(*scan, context.Context, int, int, int) (int, error) { return 0, nil },
		schedule.Recurs(0),
	)
	write := projected.WholeRecord(commit, func(int) bool { return false }, func(*scan, context.Context, int, int) error { return nil })

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	current, began, stuck := scans[0], time.Now(), false
	sweeper := projected.NewSweeper(write, &current, (*scan).list)
	sweeper.Every = schedule.Spaced(time.Second)
	sweeper.OnRound = func(round projected.Round, _ error) {
		stuck = stuck || len(round.Stuck) > 0
		if round.Meanwhile {
			return
		}

		results = append(results, scanResult{time.Since(began), stuck})
		if len(results) == len(scans) {
			cancel()
			return
		}
		current, began, stuck = scans[len(results)], time.Now().Add(time.Second), false
	}

	assert.ErrorIs(t, sweeper.Run(ctx), context.Canceled)
	return results
}

func TestASlowListingKeepsTheTimeThatItNeeds(t *testing.T) {
	t.Parallel()
	slow, hanging := scan{wait: 200 * time.Second}, scan{wait: 24 * time.Hour}

	for name, test := range map[string]struct {
		previous, last scan
		want           scanResult
	}{
		"while it stays slow":       {slow, slow, scanResult{took: slow.wait}},
		"after a quick failure":     {scan{err: errors.New("down")}, slow, scanResult{took: slow.wait}},
		"but gains none":            {slow, hanging, scanResult{took: 4 * time.Minute}},
		"not after a quick listing": {scan{}, hanging, scanResult{took: time.Minute}},
		"not for many quick pages":  {scan{wait: 10 * time.Second, keys: 50}, hanging, scanResult{took: time.Minute}},
		"and a hang is reported":    {hanging, hanging, scanResult{took: 8 * time.Minute, stuck: true}},
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			// The first two listings are cancelled after one and two minutes.
			results := runScans(t, slow, slow, slow, test.previous, test.last)
			assert.Equal(t, results[4], test.want)
		})
	}
}
