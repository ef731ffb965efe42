package apitest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

const commandPanicked = `msg="goferry: a command has panicked" service=bank key=k panic_at=.*panics_log_test.go:\d+`

func TestAPanicThatFailsOneCommandIsLoggedWithoutItsValue(t *testing.T) {
	t.Parallel()

	tests := map[string]func() goferry.Definition[int, Command, Event]{
		"decide": func() goferry.Definition[int, Command, Event] {
			return bankWith(func(int, Command) ([]Event, error) { panic("secret") })
		},
		"Messages": func() goferry.Definition[int, Command, Event] {
			d := bank()
			d.Messages = func(string, Event) []Message { panic("secret") }
			return d
		},
		"rule": func() goferry.Definition[int, Command, Event] {
			return bank(goferry.Route("r", "bank", func(Entry) []goferry.Send[Command, Event] { panic("secret") }))
		},
	}
	for name, define := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			var log strings.Builder
			d := define()
			d.Logger = slog.New(slog.NewTextHandler(&log, nil))
			s := open(t, goferry.Memory(), d)

			for i := range 31 {
				if i == 30 {
					time.Sleep(time.Minute)
				}
				_, err := s.Submit(t.Context(), "k", fmt.Sprint(i), Deposit{1})
				_, panicked := errors.AsType[*failure.PanicError](err)
				assert.Equal(t, panicked, true)
			}

			assert.Matches(t, log.String(), `^.*`+commandPanicked+`"?\n.*`+commandPanicked+`"? omitted=29\n$`)
			assert.NotContains(t, log.String(), "secret")
		})
	}
}

func TestAPanicOfDecideIsLoggedAfterItsCallerHasLeft(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var log strings.Builder
		d := bankWith(func(int, Command) ([]Event, error) {
			time.Sleep(200 * time.Millisecond)
			panic("bug")
		})
		d.Logger = slog.New(slog.NewTextHandler(&log, nil))
		s := open(t, db, d)

		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		assert.ErrorIs(t, assert.Err(s.Submit(ctx, "k", "1", Deposit{1})), context.DeadlineExceeded)

		assert.NoError(t, s.Close(t.Context()))
		assert.Matches(t, log.String(), commandPanicked)
	})
}

func TestRetentionLogsWhereFinishedHasPanicked(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var log strings.Builder
		d := bank()
		d.Retention = goferry.Retention{Entries: time.Second, IDs: time.Minute}
		d.Finished = func(int) bool { panic("bug") }
		d.Logger = slog.New(slog.NewTextHandler(&log, nil))
		s := open(t, db, d)

		submit(t, s, "k", 1, Deposit{1}, nil)
		time.Sleep(70 * time.Second)

		assert.NoError(t, s.Close(t.Context()))
		assert.Matches(t, log.String(), `retention has skipped keys.* panic_at=.*panics_log_test.go:\d+`)
	})
}
