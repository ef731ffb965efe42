package projected_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

func TestLogToLogsTwentyFailuresInEachMinuteAndCountsTheRest(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var log bytes.Buffer
		sweeper := projected.NewSweeper(whole(0), newStore(), (*store).PendingKeys)
		sweeper.LogTo(slog.New(slog.NewTextHandler(&log, nil)))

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
	var log bytes.Buffer
	sweeper := projected.NewSweeper(whole(0), newStore(), (*store).PendingKeys)
	sweeper.LogTo(slog.New(slog.NewTextHandler(&log, nil)))

	left := projected.Projection[string]{strings.Repeat("y", 5000): errors.New(strings.Repeat("long", 5000))}
	for n := range 997 {
		left[fmt.Sprintf("%03d", n)] = fmt.Errorf("insert: Error 1406: %d is too long", n)
	}
	left["x"], left["z"] = errors.New("throttled"), errors.New("a fourth cause")
	sweeper.OnVisit("k", left, nil)

	want := `entries=1000 causes="map[000:insert: database error 1406 x:throttled ` + strings.Repeat("y", 100) + ":" + strings.Repeat("long", 75) + `]"`
	assert.Equal(t, strings.Count(log.String(), want), 1)
}
