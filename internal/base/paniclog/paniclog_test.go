package paniclog_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/paniclog"
)

func panicAt(line int) error {
	return &failure.PanicError{Value: "secret", Stack: fmt.Appendf(nil, "main.f(0x1)\n\tmain.go:%d +0x1\n", line)}
}

func TestAFloodHidesNoOtherPlaceAndIsCounted(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var text strings.Builder
		log := paniclog.New(slog.New(slog.NewTextHandler(&text, nil)))

		for range 1000 {
			log.Warn(t.Context(), "bug", "k", panicAt(1))
			log.Warn(t.Context(), "bug", "k", errors.New("no panic"))
		}
		log.Warn(t.Context(), "bug", "", panicAt(2))
		log.Warn(t.Context(), "bug", "", panicAt(2))
		time.Sleep(time.Minute)
		log.Warn(t.Context(), "bug", "k", panicAt(1))

		assert.Matches(t, text.String(), `^.* msg=bug key=k panic_at=main.go:1\n`+
			`.* msg=bug panic_at=main.go:2 omitted=999\n`+
			`.* msg=bug key=k panic_at=main.go:1 omitted=1\n$`)
	})
}

func TestManyPlacesAndLongKeysDoNotFloodTheLog(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var text strings.Builder
		log := paniclog.New(slog.New(slog.NewTextHandler(&text, nil)))

		key := strings.Repeat("k", 100_000)
		for line := range 100 {
			log.Warn(t.Context(), "bug", key, panicAt(line))
		}

		assert.Equal(t, strings.Count(text.String(), "\n"), 20)
		assert.Equal(t, text.Len() < len(key), true)
	})
}

type brokenWriter struct{}

func (brokenWriter) Write([]byte) (int, error) { panic("in the handler") }

func TestAPanicOfTheHandlerIsDropped(t *testing.T) {
	t.Parallel()
	log := paniclog.New(slog.New(slog.NewTextHandler(brokenWriter{}, nil)))

	assert.Equal(t, assert.Recovered(func() { log.Warn(t.Context(), "bug", "k", panicAt(1)) }), nil)
}

// It is not parallel, because it counts the allocations of the process.
func TestAnotherErrorCostsNoAllocation(t *testing.T) {
	log := paniclog.New(slog.Default())
	ctx, key, err := t.Context(), t.Name(), fmt.Errorf("wrapped: %w", errors.ErrUnsupported)

	assert.Equal(t, testing.AllocsPerRun(100, func() { log.Warn(ctx, "bug", key, err) }), 0)
}
