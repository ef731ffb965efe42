package projected_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

func TestLogToLogsTwentyFailuresInEachMinuteAndCountsTheRest(t *testing.T) {
	inBubble(t, func(t *testing.T) {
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
