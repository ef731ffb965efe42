package copying

import (
	"context"
	"slices"

	"github.com/goferry/goferry/backends"
)

// registerViews gives the target the views of the source. Those to be remade are dropped instead,
// with any checkpoints from an earlier copy.
func (c *logs) registerViews(ctx context.Context) error {
	source, err := c.from.Views(ctx)
	if err != nil {
		return err
	}
	target, err := c.to.Views(ctx)
	if err != nil {
		return err
	}
	for _, view := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(source, target)))) {
		switch foreign := !slices.Contains(source, view); {
		case foreign && c.Delete:
			err = c.to.Drop(ctx, view)
		case foreign:
			c.extra = append(c.extra, view)
		case slices.Contains(c.Remade, view):
			c.remade = append(c.remade, view)
			err = c.to.Drop(ctx, view)
		default:
			c.copied = append(c.copied, view)
			err = c.to.Register(ctx, view)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// registerRemade runs after the logs are copied, so that each checkpoint starts where its log does.
func (c *logs) registerRemade(ctx context.Context) error {
	for _, view := range c.remade {
		if err := c.to.Register(ctx, view); err != nil {
			return err
		}
	}
	return nil
}

// wantedMarks returns the checkpoints of the source. It adds one at the start of the log for each
// view that has none there and would otherwise wait forever for a trimmed entry: a view of the target
// only, or one whose registration in the source is unfinished.
func (c *logs) wantedMarks(source, target log) []backends.Mark {
	marks := source.Marks
	start := func(view string) {
		marks = append(marks, backends.Mark{View: view, First: source.First, Shown: source.First, Behind: true})
	}
	for _, view := range c.copied {
		if source.mark(view).Fence == 0 {
			start(view)
		}
	}
	for _, view := range c.extra {
		if source.mark(view).Fence == 0 && target.mark(view).Shown < source.First {
			start(view)
		}
	}
	return marks
}

func (c *logs) reportTrimmed(target log) {
	for _, view := range c.remade {
		if target.First > 0 {
			c.Trimmed(view, target.First)
		}
	}
	for _, view := range c.extra {
		if first := target.mark(view).First; first > 0 {
			c.Trimmed(view, first)
		}
	}
}

// mark returns the checkpoint of view, or the zero value.
func (l log) mark(view string) backends.Mark {
	if i := slices.IndexFunc(l.Marks, func(m backends.Mark) bool { return m.View == view }); i >= 0 {
		return l.Marks[i]
	}
	return backends.Mark{}
}

// isAheadOf reports whether l has a checkpoint that no move can turn into that of source. A move
// neither goes back nor clears a stall without advancing.
func (l log) isAheadOf(source log) bool {
	return slices.ContainsFunc(source.Marks, func(want backends.Mark) bool {
		have := l.mark(want.View)
		return have.Shown > want.Shown || have.Shown == want.Shown && have.Stall != "" && want.Stall == ""
	})
}
