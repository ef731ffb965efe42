package sheets

import (
	"context"
	"log/slog"
	"time"

	"github.com/goferry/goferry/internal/base/stack"
	"github.com/goferry/goferry/schedule"
)

// chore is work of [Queue.Run] that is due by time alone. No marker announces it, so a sweeper
// cannot find it.
type chore struct {
	name  string
	every time.Duration
	do    func(context.Context) error
}

func chores(q *Queue) []chore {
	all := warningChores(q)
	if opts := q.config.Cleanup; opts != nil {
		all = append(all, chore{"cleanup", 6 * time.Hour, func(ctx context.Context) error {
			_, err := q.cleanup(ctx, *opts, q.backgroundTurn)
			return err
		}})
	}
	all = append(all, chore{"reading the keys of a large table", 5 * time.Minute, func(ctx context.Context) error {
		return q.renewPositions(ctx, q.backgroundTurn)
	}})
	for _, t := range q.config.Tables {
		if q.config.Sync == SyncSweeper && t.Edits.imports() {
			all = append(all, chore{"import of edits", time.Minute, func(ctx context.Context) error {
				return q.sync(ctx, t.Name, q.clock.Add(1), syncOfRun)
			}})
		}
	}
	return all
}

// repeat runs the chore until ctx ends. The first run is early, because a process may be short-lived.
func (c chore) repeat(ctx context.Context, spreadsheet string) {
	for wait := time.Minute; ; {
		delay, _ := schedule.Spaced(wait).Jittered().Start().Next(nil)
		if schedule.Sleep(ctx, delay) != nil {
			return
		}
		wait = c.every
		if err := c.do(ctx); err != nil && ctx.Err() == nil {
			slog.WarnContext(ctx, "sheets: "+c.name+" failed", "spreadsheet", spreadsheet, "error", err, stack.Attr(err))
			wait = max(min(c.every, 10*time.Minute), errorOf(err).RetryAfter())
		}
	}
}
