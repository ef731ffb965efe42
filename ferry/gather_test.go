package ferry_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// In these tests a call takes slowCall, after which its lane gathers for at most gatherWait.
const (
	slowCall   = 80 * time.Millisecond
	gatherWait = slowCall / 8
)

// takeTurns lets two callers of key a take turns in five calls, each of which takes so long. Afterwards the fifth
// has just returned, and the other caller has submitted a6.
func takeTurns(p *port, linger, takes time.Duration) {
	p.t.Helper()
	p.submit("a1")
	pass(linger)

	for n := 2; n <= 6; n++ {
		p.submit(fmt.Sprint("a", n))
		pass(takes)
		p.land("a")
	}
}

// openGathering returns a port whose lane a has a6 queued, and has just begun to wait for one more input.
func openGathering(t *testing.T, cfg ferry.Config) *port {
	t.Helper()
	cfg.GatherBelow = time.Second

	p := open(t, cfg)
	takeTurns(p, cfg.Linger, slowCall)
	p.wantOut()
	return p
}

// openVacant returns a port whose lane a has no input, and has just begun to wait for two.
func openVacant(t *testing.T, cfg ferry.Config) *port {
	t.Helper()
	p := openGathering(t, cfg)
	p.submit("a7")
	landSlowly(p, "a6 a7")
	return p
}

// landSlowly checks the call of key a, and lets it succeed after slowCall.
func landSlowly(p *port, want string) {
	p.t.Helper()
	p.wantOut(want)
	pass(slowCall)
	p.land("a")
}

// wantSentAfter checks that the next call starts exactly after wait, and lets it succeed.
func wantSentAfter(p *port, wait time.Duration, want string) {
	p.t.Helper()
	pass(wait - 1)
	p.wantOut()
	pass(1)
	landSlowly(p, want)
}

func TestGathering_WaitsForAsManyInputsAsWereAnswered(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := openVacant(t, ferry.Config{})

		p.submit("a8", "b1")
		p.wantOut("b1")
		p.land("b")

		p.submit("a9")
		landSlowly(p, "a8 a9")
	})
}

func TestGathering_WaitsForAnEighthOfACall(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		wantSentAfter(openGathering(t, ferry.Config{}), gatherWait, "a6")
	})
}

func TestGathering_OneLongCallDoesNotLengthenTheWait(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := openGathering(t, ferry.Config{})
		p.submit("a7")
		pass(10 * slowCall)
		p.land("a")

		p.submit("a8")
		wantSentAfter(p, gatherWait, "a8")
	})
}

func TestGathering_FollowsOnlyCallsOfASuitableDuration(t *testing.T) {
	tests := map[string]struct {
		cfg     ferry.Config
		takes   time.Duration
		gathers bool
	}{
		"by default":                      {ferry.Config{}, slowCall, false},
		"switched off":                    {ferry.Config{GatherBelow: -1}, slowCall, false},
		"just below GatherBelow":          {ferry.Config{GatherBelow: slowCall + 1}, slowCall, true},
		"at GatherBelow":                  {ferry.Config{GatherBelow: slowCall}, slowCall, false},
		"below a quarter of BatchTimeout": {ferry.Config{GatherBelow: time.Hour, BatchTimeout: 4*slowCall + 4}, slowCall, true},
		"at a quarter of BatchTimeout":    {ferry.Config{GatherBelow: time.Hour, BatchTimeout: 4 * slowCall}, slowCall, false},
		"at a quarter of its default":     {ferry.Config{GatherBelow: time.Hour}, 7500 * time.Millisecond, false},
		"without a BatchTimeout":          {ferry.Config{GatherBelow: time.Hour, BatchTimeout: -1}, time.Minute, true},
		"2 ms":                            {ferry.Config{GatherBelow: time.Hour}, 2 * time.Millisecond, true},
		"under 2 ms":                      {ferry.Config{GatherBelow: time.Hour}, 2*time.Millisecond - 1, false},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			p := open(t, tt.cfg)
			takeTurns(p, 0, tt.takes)
			assert.Equal(t, len(p.keysOut()) == 0, tt.gathers)

			pass(tt.takes / 8)
			p.land("a")
		})
	}
}

func TestGathering_StopsWhenTheCallersStayAway(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := openGathering(t, ferry.Config{})
		pass(gatherWait)
		p.submit("a7")
		landSlowly(p, "a6")

		landSlowly(p, "a7")
	})
}

func TestGathering_AnIdleKeyStartsAfresh(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := openVacant(t, ferry.Config{})
		pass(gatherWait)

		p.submit("a8", "a9")
		landSlowly(p, "a8")
		landSlowly(p, "a9")
	})
}

func TestGathering_DoesNotFollowAFailedCall(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := openGathering(t, ferry.Config{})
		p.submit("a7", "a8")
		pass(slowCall)
		p.finish("a", func() ([]string, error) { return nil, errors.New("down") })

		landSlowly(p, "a8")
	})
}

func TestGathering_DoesNotWaitForCallersWhoHaveLeft(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := openGathering(t, ferry.Config{})
		p.submit("a7").cancel()
		landSlowly(p, "a6 a7")

		p.submit("a8")
		landSlowly(p, "a8")
	})
}

func TestGathering_EndsAsALingerDoes(t *testing.T) {
	tests := map[string]struct {
		cfg ferry.Config
		end func(p *port)
	}{
		"Flush":    {end: func(p *port) { go p.Flush(context.Background()) }},
		"FlushKey": {end: func(p *port) { go p.FlushKey(context.Background(), "a") }},
		"Close":    {end: func(p *port) { go p.Close(context.Background()) }},

		"another key fills the queue":   {ferry.Config{MaxQueuedWeight: 20}, func(p *port) { p.submit("b1*10") }},
		"another key's input is denied": {ferry.Config{MaxQueuedWeight: 20}, func(p *port) { p.submit("b1*15") }},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			p := openVacant(t, tt.cfg)
			p.submit("a8*10")
			p.wantOut()

			tt.end(p)
			synctest.Wait()
			assert.Equal(t, p.trip("a").String(), "a8*10")
			p.landAll()
		})
	}
}

func TestGathering_NeedsRoomForMoreInputs(t *testing.T) {
	tests := map[string]ferry.Config{
		"MaxBatch":        {MaxBatch: 3},
		"MaxWeight":       {MaxWeight: 3},
		"MaxQueuedPerKey": {MaxQueuedPerKey: 3},
	}
	for name, cfg := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			p := openGathering(t, cfg)
			p.submit("a7", "a8*1", "a9*1")
			landSlowly(p, "a6 a7")
			p.wantOut()

			p.submit("a10*1")
			landSlowly(p, "a8*1 a9*1 a10*1")
		})
	}
}

func TestGathering_EndsForACallerWhoseDeadlineIsNear(t *testing.T) {
	const enough = gatherWait + 2*slowCall

	submitWithin := func(p *port, timeout time.Duration, input string) {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		p.t.Cleanup(cancel)
		p.submitWith(ctx, input)
	}

	assert.RunInBubble(t, "it has time for two calls", func(t *testing.T) {
		p := openVacant(t, ferry.Config{})
		submitWithin(p, enough, "a8")
		wantSentAfter(p, gatherWait, "a8")
	})

	assert.RunInBubble(t, "it was queued during the call", func(t *testing.T) {
		p := openGathering(t, ferry.Config{})
		p.submit("a7")
		submitWithin(p, slowCall+enough-1, "a8")
		p.submit("a9")
		landSlowly(p, "a6 a7")

		landSlowly(p, "a8 a9")
	})

	assert.RunInBubble(t, "it arrives during the wait", func(t *testing.T) {
		p := openGathering(t, ferry.Config{})
		p.submit("a7", "a8")
		landSlowly(p, "a6 a7")
		p.wantOut()

		submitWithin(p, enough-1, "a9")
		landSlowly(p, "a8 a9")
	})
}

func TestGathering_RunsAlongsideLinger(t *testing.T) {
	for _, linger := range []time.Duration{gatherWait / 2, 3 * gatherWait} {
		assert.RunInBubble(t, linger.String(), func(t *testing.T) {
			p := openVacant(t, ferry.Config{Linger: linger})
			p.submit("a8")
			wantSentAfter(p, max(linger, gatherWait), "a8")
		})
	}
}

func TestGathering_ABoundEndsTheLingerToo(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := openVacant(t, ferry.Config{Linger: slowCall / 2, MaxQueuedWeight: 100, Overflow: ferry.Wait})
		p.submit("a8*60", "b1*60")

		p.wantStats(0, 1, 1)
		p.wantOut("a8*60")
		pass(slowCall / 2)
		p.land("a", "b")
	})
}

func TestGathering_ALaneWithoutInputsIsNotCounted(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		lanesByKey := map[any]int{}
		started := func(ctx context.Context, b ferry.Batch) context.Context {
			lanesByKey[b.Key] = b.Lanes
			return ctx
		}
		p := openVacant(t, ferry.Config{Observer: ferry.Observer{BatchStarted: started}})
		assert.Equal(t, p.Stats().Lanes, 0)

		p.submit("b1")
		assert.Equal(t, lanesByKey["b"], 1)

		withdrawn := p.submit("a8")
		assert.Equal(t, p.Stats().Lanes, 2)

		withdrawn.cancel()
		assert.Equal(t, p.Stats().Lanes, 1)
		p.land("b")
	})
}

func TestGathering_CloseAndFlushDoNotWaitForALaneWithoutInputs(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := openVacant(t, ferry.Config{})
		start := time.Now()

		assert.NoError(t, p.Flush(t.Context()))
		assert.NoError(t, p.Close(t.Context()))
		assert.Equal(t, time.Since(start), 0)
	})
}

// An input that finds the queue full ends all waits. If that removed its own lane, the next new key would reuse that lane, and
// get the input.
func TestGathering_ALaneStaysUnderAnArrivingInput(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := openVacant(t, ferry.Config{MaxQueuedWeight: 100, Overflow: ferry.Wait})
		p.submit("b1", "b2*60", "a8*60", "c1")
		p.wantStats(2, 1, 1)

		p.land("b")
		p.submit("a9")
		p.wantOut("a8*60", "b2*60", "c1")
		p.landAll()
	})
}

func TestGathering_KeylessFerriesIgnoreIt(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		lanes := openKeyless(t, ferry.Config{GatherBelow: time.Hour}, func(_ context.Context, calls []int) ([]int, error) {
			time.Sleep(time.Duration(calls[0]) * slowCall)
			return calls, nil
		})

		go lanes.Submit(t.Context(), 20) // This long call keeps the lane from being removed.
		synctest.Wait()

		start := time.Now()
		for range 9 {
			lanes.SubmitAll(t.Context(), []int{1, 1})
		}
		assert.Value(lanes.Submit(t.Context(), 1))

		assert.Equal(t, time.Since(start), 10*slowCall)
	})
}

// Each batch of the pool is full, and has lower ranks than the other input.
func TestGathering_APoolDoesNotKeepDisplacingAnInput(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		cfg := ferry.Config{GatherBelow: time.Hour, MaxBatch: 4}
		lanes := openPerKey(t, cfg, func(int) int { return 0 }, func(_ context.Context, _ int, ranks []int) ([]int, error) {
			time.Sleep(slowCall)
			return ranks, nil
		}).WithRank(func(rank int) int64 { return int64(rank) })

		var workers sync.WaitGroup
		defer workers.Wait()
		for range 2 {
			workers.Go(func() {
				for range 30 {
					lanes.SubmitAll(t.Context(), []int{0, 0})
					time.Sleep(time.Microsecond)
				}
			})
			pass(slowCall / 2)
		}
		pass(10*slowCall + slowCall/2)

		start := time.Now()
		assert.Value(lanes.Submit(t.Context(), 1))

		assert.Equal(t, time.Since(start).Truncate(slowCall), 2*slowCall) // The rest of a call, and two more.
	})
}
