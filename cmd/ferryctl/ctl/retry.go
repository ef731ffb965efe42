package ctl

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/service/admin"
	"github.com/goferry/goferry/internal/service/stuck"
)

func retryCommands() []*cli.Command {
	flags := func() []cli.Flag {
		return []cli.Flag{kindFlag(),
			&cli.StringFlag{Name: "view", Usage: "only this `VIEW` of logs"},
			&cli.BoolFlag{Name: "all", Usage: "all keys"},
		}
	}
	return []*cli.Command{{
		Name: "retry", Usage: "make running sweepers retry blocking, skipped and parked work", ArgsUsage: "STORE [KEY]...",
		Description: "It does not wait. Check the result with the pending command.",
		Flags:       flags(),
		Action:      on(func(ctx context.Context, s *session) error { return s.redrive(ctx, view.retry, "nothing to retry") }),
	}, {
		Name: "unpark", Usage: "like retry, but only for parked records and entries", ArgsUsage: "STORE [KEY]...",
		Flags:  flags(),
		Action: on(func(ctx context.Context, s *session) error { return s.redrive(ctx, view.unpark, "not parked") }),
	}, {
		Name: "discard", Usage: "stop delivering a blocking, skipped or parked entry to one view", ArgsUsage: "STORE VIEW KEY OFFSET",
		Description: "The log and the other views keep the entry. The inspect command lists the offsets.\n" +
			"For a stuck message of a service, use reject: discard would lose it and its compensation.",
		Flags:  []cli.Flag{kindFlag(), &cli.BoolFlag{Name: "force", Usage: "discard even undelivered messages"}},
		Action: on(discard),
	}, {
		Name: "reject", Usage: "reject the stuck messages, routed commands or timer of a service's entry, so that the sender is compensated", ArgsUsage: "STORE [KEY OFFSET]",
		Description: "KEY and OFFSET are the sender's, as the pending command shows them.\n" +
			"Each command is either applied or compensated, exactly once. It is safe to repeat the command with a KEY and an OFFSET.\n" +
			"With -all, any failure rejects a command permanently. Never use it during an outage of the store,\n" +
			"or while some processes lack the destination.",
		Flags: []cli.Flag{kindFlag(),
			&cli.StringFlag{Name: "view", Value: stuck.View, Usage: "the stuck `VIEW`: also goferry:route:NAME or goferry:timers"},
			&cli.BoolFlag{Name: "all", Usage: "have the running service try each command of the view's stuck keys once more, and permanently reject those that fail; first read the warning above"},
			&cli.StringFlag{Name: "reason", Value: "rejected by an operator", Usage: "the `TEXT` of the rejection that each receiver records"},
		},
		Action: on(reject),
	}}
}

// redrive calls do for the chosen keys of each view. do reports whether it found work to retry, and
// none is the message for named keys that had none.
func (s *session) redrive(ctx context.Context, do func(view, context.Context, string) (bool, error), none string) error {
	if (len(s.args) > 0) == s.Bool("all") {
		return usagef("which keys? Name them, or set -all")
	}
	views, err := s.views(ctx)
	if err == nil && s.IsSet("view") {
		views, err = s.logViewsNamed(ctx, views, s.String("view"))
	}
	if err != nil {
		return err
	}
	missing := slices.Clone(s.args)
	for _, v := range views {
		keys := audit.Keys(s.args...)
		if s.Bool("all") {
			keys = v.unfinishedKeys(ctx)
		}
		for key, err := range keys {
			if err != nil {
				return err
			}
			retried, err := do(v, ctx, key)
			if err != nil {
				return err
			}
			if retried {
				s.report(v, key, "will be retried")
				missing = slices.DeleteFunc(missing, func(name string) bool { return name == key })
				s.Pause(ctx)
			}
		}
	}
	if len(missing) > 0 {
		return foundf("%s: %s%s", none, quotedList(missing), s.quotedHint(missing...))
	}
	return nil
}

// unfinishedKeys yields the pending logs, then the parked keys. In the other order a key would come
// twice, because a retry makes it pending. unpark needs the pending logs too: a log with a parked
// entry is listed as pending, not as parked, while it has newer entries to project.
func (v view) unfinishedKeys(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		if v.logs != nil {
			for key, err := range v.keys(ctx, false) {
				if !yield(key, err) {
					return
				}
			}
		}
		v.keys(ctx, true)(yield)
	}
}

func discard(ctx context.Context, s *session) error {
	key := s.args[1]
	v, offset, err := s.entry(ctx, s.args[0], s.args[2])
	if err != nil {
		return err
	}
	service, err := s.service(v.Kind, v.logs)
	if err != nil {
		return err
	}

	acceptLoss := s.Bool("force")
	if v.View == stuck.View && !acceptLoss {
		if err := checkDelivered(ctx, stuck.EntryOf(v.logs, key, offset)); err != nil {
			return err
		}
		acceptLoss = true // There is nothing to lose.
	}

	err = service.Discard(ctx, key, v.View, offset, acceptLoss)
	if errors.Is(err, admin.ErrLosesCommands) {
		return foundf("discarding would permanently lose the entry's undelivered commands and replies.\n"+
			"To reject them instead, run: ferryctl reject STORE %s %d -view %s\nTo accept the loss, set -force", shellKey(key), offset, v.View)
	}
	if err != nil {
		return err
	}
	s.report(v, key, fmt.Sprintf("has discarded the entry at offset %d", offset))
	return nil
}

// entry resolves the arguments that name a view of logs and an offset.
func (s *session) entry(ctx context.Context, name, number string) (v view, offset int64, err error) {
	if offset, err = strconv.ParseInt(number, 10, 64); err != nil {
		return v, 0, usagef("the offset %q is not a number", number)
	}
	views, err := s.views(ctx)
	if err == nil {
		views, err = s.logViewsNamed(ctx, views, name)
	}
	if err != nil {
		return v, 0, err
	}
	if len(views) > 1 {
		return v, 0, usagef("several kinds have a view %q: choose one with -kind", name)
	}
	return views[0], offset, nil
}

func (s *session) report(v view, key, outcome string) {
	fmt.Fprintln(s.Root().Writer, v.Kind, v.label(), quoteKey(key), outcome)
}

func (v view) retry(ctx context.Context, key string) (bool, error) {
	if v.logs == nil {
		return v.unpark(ctx, key)
	}
	k, err := v.look(ctx, key, false)
	if err != nil || k.Stall == nil && k.Refused == 0 {
		return false, err
	}
	return true, v.untypedLogs().Retry(ctx, key, v.View)
}

// unpark needs no types: it looks at no body.
func (v view) unpark(ctx context.Context, key string) (bool, error) {
	if k, err := v.look(ctx, key, true); err != nil || !k.parked {
		return false, err
	}
	if v.logs != nil {
		return true, v.untypedLogs().Unpark(ctx, key, v.View)
	}
	return true, durable.New[string](v.engine, func(struct{}) struct{} { return struct{}{} }).Unpark(ctx, key)
}

// untypedLogs returns a store for the operations that decode neither states nor entries.
func (v view) untypedLogs() *durable.LogStore[string, struct{}, string, struct{}] {
	return durable.NewLog[string, struct{}, string, struct{}](v.logs)
}
