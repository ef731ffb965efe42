package projected_test

import (
	"context"
	"errors"
	"iter"
	"strconv"
	"testing"
	"time"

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

func (s *scan) list(_ *store, ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for key := 0; schedule.Sleep(ctx, s.wait) == nil && key < s.keys; key++ {
			if !yield(strconv.Itoa(key), nil) {
				return
			}
		}
		if s.err != nil {
			yield("", s.err)
		}
	}
}

// runScans runs a sweeper with the default Timeout for one round per scan. Its records are never pending.
func runScans(t *testing.T, scans ...scan) (results []scanResult) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	current, began, stuck := scans[0], time.Now(), false
	sweeper := projected.NewSweeper(whole(0), newStore(), current.list)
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
