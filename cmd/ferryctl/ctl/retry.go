package ctl

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
)

func retryCommands() []*cli.Command {
	return []*cli.Command{{
		Name: "unpark", Aliases: []string{"retry"}, Usage: "have the running sweepers retry parked records and entries", ArgsUsage: "STORE [KEY]...",
		Description: "An entry that blocks its key is never parked: sweepers keep retrying it with backoff.",
		Flags: []cli.Flag{kindFlag,
			&cli.StringFlag{Name: "view", Usage: "only this `VIEW` of logs"},
			&cli.BoolFlag{Name: "all", Usage: "all that are parked"},
		},
		Action: on(unpark),
	}, {
		Name: "discard", Usage: "stop delivering a blocking, skipped or parked entry to one view", ArgsUsage: "STORE VIEW KEY OFFSET",
		Description: "The log and the other views keep the entry. The inspect command lists the offsets.",
		Flags:       []cli.Flag{kindFlag},
		Action:      on(discard),
	}}
}

func unpark(ctx context.Context, s *session) error {
	if (len(s.args) > 0) == s.Bool("all") {
		return usagef("which keys? Name them, or set -all")
	}
	views, err := s.views(ctx)
	if err == nil && s.IsSet("view") {
		views, err = logViewsNamed(views, s.String("view"))
	}
	if err != nil {
		return err
	}
	missing := slices.Clone(s.args)
	for _, v := range views {
		keys := audit.Keys(s.args...)
		if s.Bool("all") {
			keys = v.parkedKeys(ctx)
		}
		for key, err := range keys {
			if err != nil {
				return err
			}
			retried, err := s.retry(ctx, v, key)
			if err != nil {
				return err
			}
			missing = slices.DeleteFunc(missing, func(name string) bool { return retried && name == key })
		}
	}
	if len(missing) > 0 {
		return foundf("not parked: %s", quotedList(missing))
	}
	return nil
}

// retry unparks key in one view, and reports whether it was parked or stalled.
func (s *session) retry(ctx context.Context, v view, key string) (bool, error) {
	k, err := v.look(ctx, key, false)
	if err != nil {
		return false, err
	}
	if k.parked {
		if err := v.unpark(ctx, key); err != nil {
			return false, err
		}
		s.report(v, key, "is tried again")
	}
	if k.Stall != nil {
		s.report(v, key, fmt.Sprintf("is stalled at offset %d; sweepers retry it after their backoff", k.Stall.Offset))
	}
	return k.parked || k.Stall != nil, nil
}

func discard(ctx context.Context, s *session) error {
	name, key := s.args[0], s.args[1]
	offset, err := strconv.ParseInt(s.args[2], 10, 64)
	if err != nil {
		return usagef("the offset %q is not a number", s.args[2])
	}
	views, err := s.views(ctx)
	if err == nil {
		views, err = logViewsNamed(views, name)
	}
	if err != nil {
		return err
	}
	if len(views) > 1 {
		return usagef("several kinds have a view %q: choose one with -kind", name)
	}
	if err := views[0].untypedLogs().Discard(ctx, key, name, offset); err != nil {
		return err
	}
	s.report(views[0], key, fmt.Sprintf("has discarded the entry at offset %d", offset))
	return nil
}

func (s *session) report(v view, key, outcome string) {
	fmt.Fprintln(s.Root().Writer, v.Kind, v.label(), failure.Quote(key), outcome)
}

// unpark needs no types: it looks at no body.
func (v view) unpark(ctx context.Context, key string) error {
	if v.logs != nil {
		return v.untypedLogs().Unpark(ctx, key, v.View)
	}
	return durable.New[string](v.engine, func(struct{}) struct{} { return struct{}{} }).Unpark(ctx, key)
}

// untypedLogs returns a store for the operations that decode neither states nor entries.
func (v view) untypedLogs() *durable.LogStore[string, struct{}, string, struct{}] {
	return durable.NewLog[string, struct{}, string, struct{}](v.logs)
}
