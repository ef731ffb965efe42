package projected_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

func TestLogToLogsTwentyFailuresInEachMinuteAndCountsTheRest(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		sweeper := projected.NewSweeper(whole(0), newStore(), (*store).PendingKeys)
		log := logOf(sweeper, slog.LevelInfo)

		for range 2 {
			log.Reset()
			for range 23 {
				sweeper.OnVisit("k", nil, refused)
			}
			time.Sleep(time.Minute)
			sweeper.OnRound(projected.Round{BackingOff: 7}, nil)

			const summary = `msg="more visits failed or were stuck than were logged" omitted=3 backing_off=7`
			assert.Equal(t, strings.Count(log.String(), `msg="sweeping failed"`), 20)
			assert.Equal(t, strings.Count(log.String(), summary), 1)
		}
	})
}

func TestLogToGivesAFewDistinctCauses(t *testing.T) {
	sweeper := projected.NewSweeper(whole(0), newStore(), (*store).PendingKeys)
	log := logOf(sweeper, slog.LevelInfo)

	left := projected.Projection[string]{strings.Repeat("y", 5000): errors.New(strings.Repeat("long", 5000))}
	for n := range 997 {
		left[fmt.Sprintf("%03d", n)] = fmt.Errorf("insert: Error 1406: %d is too long", n)
	}
	left["x"], left["z"] = errors.New("throttled"), errors.New("a fourth cause")
	sweeper.OnVisit("k", left, nil)

	want := `entries=1000 causes="map[000:insert: database error 1406 x:throttled ` + strings.Repeat("y", 100) + ":" + strings.Repeat("long", 75) + `]"`
	assert.Equal(t, strings.Count(log.String(), want), 1)
}

func TestLogToWarnsOfEntriesThatStayPending(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		sweeper := projected.NewSweeper(whole(0), newStore(), (*store).PendingKeys)
		log := logOf(sweeper, slog.LevelInfo)

		// warningsAfter waits, and has visits leave ids pending in each of 30 keys.
		warningsAfter := func(wait time.Duration, ids ...string) int {
			time.Sleep(wait)
			log.Reset()

			pending := projected.Projection[string]{}
			for _, id := range ids {
				pending[id] = refused
			}
			for key := range 30 {
				sweeper.OnVisit(fmt.Sprint(key), pending, nil)
			}
			return strings.Count(log.String(), `level=WARN msg="the rows of a key keep failing"`)
		}

		// Other entries, and a success in between, make separate failures.
		assert.Equal(t, warningsAfter(0, "a"), 0)
		assert.Equal(t, warningsAfter(time.Minute, "b"), 0)
		assert.Equal(t, warningsAfter(time.Minute), 0)
		assert.Equal(t, warningsAfter(time.Minute, "b", "c"), 0)

		assert.Equal(t, warningsAfter(59*time.Second, "c"), 0)
		assert.Equal(t, warningsAfter(time.Second, "c", "d"), 20)
		assert.Equal(t, warningsAfter(time.Minute, "c"), 10)
		assert.Equal(t, warningsAfter(8*time.Minute, "c"), 0)
		assert.Equal(t, warningsAfter(time.Minute, "c"), 20)
	})
}

func TestLogToSaysWhereAFunctionHasPanicked(t *testing.T) {
	t.Parallel()
	panicked := func() (err error) {
		defer failure.Recover(&err)
		panic("bug")
	}()

	sweeper := projected.NewSweeper(whole(0), newStore(), (*store).PendingKeys)
	log := logOf(sweeper, slog.LevelInfo)

	sweeper.OnVisit("k", nil, panicked)
	sweeper.OnVisit("k", nil, errors.Join(projected.ErrParked, panicked))
	sweeper.OnVisit("k", projected.Projection[string]{"a": panicked}, nil)
	sweeper.OnRound(projected.Round{}, panicked)

	for _, message := range []string{"sweeping failed", "parked a key", "still pending after a sweep", "listing pending keys failed"} {
		assert.Matches(t, log.String(), message+`.* panic_at=.*sweeper_log_test.go:\d+`)
	}
}
