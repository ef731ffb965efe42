package servicesim

import (
	"context"
	"log/slog"
	"strings"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/base/stack"
)

// backgroundErrors is the log of a simulated process. Deliveries and views have no caller, so their
// errors appear only there.
type backgroundErrors struct{ run *run }

func (backgroundErrors) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}
func (b backgroundErrors) WithAttrs([]slog.Attr) slog.Handler { return b }
func (b backgroundErrors) WithGroup(string) slog.Handler      { return b }

func (b backgroundErrors) Handle(_ context.Context, line slog.Record) error {
	for attr := range line.Attrs {
		err, ok := attr.Value.Any().(error)
		if !ok || !isDefect(err) {
			continue
		}

		if place := stack.PlaceOfPanic(err); place != "" {
			b.run.lastPanic.Store(&place)
		} else if strings.Contains(err.Error(), goferry.ErrInvalid.Error()+": state ") {
			b.run.fail(answered, "%v", err)
		}
	}
	return nil
}
