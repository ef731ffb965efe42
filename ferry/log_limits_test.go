package ferry_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// failureReports has, for each message with a limit, a function that tells an observer of one such failure.
var failureReports = map[string]func(o ferry.Observer, key any){
	"batch failed": func(o ferry.Observer, key any) {
		o.BatchEnded(context.Background(), ferry.Batch{Key: key, Size: 1, Start: time.Now()}, errBoom)
	},
	"projection failed": func(o ferry.Observer, key any) { o.ProjectionFailed(key, errBoom) },
}

// take returns what has been logged since its last call.
func (l *logged) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.Reset()
	return l.String()
}

func TestLogObserverTellsAHundredFailuresASecond(t *testing.T) {
	t.Parallel()
	for message, fail := range failureReports {
		assert.RunInBubble(t, message, func(t *testing.T) {
			var log logged
			observer := ferry.LogObserver(log.logger())

			for key := range 150 {
				fail(observer, key)
			}
			first := log.take()
			assert.Equal(t, strings.Count(first, message), 100)
			assert.NotContains(t, first, "omitted")

			pass(time.Second - 1)
			fail(observer, "early")
			log.want(t)

			pass(1)
			fail(observer, "next")
			assert.Contains(t, log.take(), message, "omitted=51 key=next")

			for key := range 150 {
				fail(observer, key)
			}
			second := log.take()
			assert.Equal(t, strings.Count(second, message), 99)
			assert.NotContains(t, second, "omitted")
		})
	}
}

func TestLogObserverTellsARareFailureBesideAFrequentOne(t *testing.T) {
	t.Parallel()
	for message, fail := range failureReports {
		assert.RunInBubble(t, message, func(t *testing.T) {
			var log logged
			observer := ferry.LogObserver(log.logger())

			for range 3 {
				for range 500 {
					fail(observer, "frequent")
				}
				fail(observer, "rare")

				text := log.take()
				assert.Equal(t, strings.Count(text, "key=frequent"), 10)
				assert.Contains(t, text, "omitted=490 key=rare")
				pass(time.Second)
			}
		})
	}
}

func TestLogObserverLimitsBatchesAndProjectionsSeparately(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var log logged
		observer := ferry.LogObserver(log.logger())

		for _, fail := range failureReports {
			for key := range 150 {
				fail(observer, key)
			}
		}

		text := log.take()
		for message := range failureReports {
			assert.Equal(t, strings.Count(text, message), 100)
		}
	})
}

// A keyless ferry has one key. Two of its 100 inputs a second are bad, and in the sixth second its store is down.
func TestLogObserverTellsAShortOutageBesideBadInputs(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var log logged
		f := openKeyless(t, ferry.Config{Observer: ferry.LogObserver(log.logger())}, func(_ context.Context, inputs []int) ([]int, error) {
			switch {
			case inputs[0]/100 == 5:
				return nil, errors.New("connection refused")
			case inputs[0]%50 == 0:
				return nil, errTooMuch
			}
			return inputs, nil
		})

		for input := range 1000 {
			f.Submit(t.Context(), input)
			pass(10 * time.Millisecond)
		}
		assert.Equal(t, strings.Count(log.take(), "connection refused"), 10)
	})
}

// A wrapper may hide the key behind a value that no map can find. The ferry would drop the observer's panic in silence.
func TestLogObserverTellsFailuresOfAnyKey(t *testing.T) {
	t.Parallel()
	for _, key := range []any{slog.StringValue("hidden"), []byte("hash"), math.NaN(), nil} {
		assert.RunInBubble(t, fmt.Sprintf("%T", key), func(t *testing.T) {
			var log logged
			observer := ferry.LogObserver(log.logger())

			for message, fail := range failureReports {
				fail(observer, key)
				assert.Contains(t, log.take(), message)
			}
		})
	}
}
