package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/service/admin"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/stuck"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/schedule"
)

var storeRetry = schedule.Exponential(5 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(20))

func eraseCommands() []*cli.Command {
	force := func() cli.Flag {
		return &cli.BoolFlag{Name: "force", Usage: "do it, instead of only saying what would be lost"}
	}
	return []*cli.Command{{
		Name: "delete", Usage: "erase the state and the entries of a service's key", ArgsUsage: "STORE KEY",
		Description: "It refuses while a view or a message of the key is pending. The key's name and IDs stay until -purge.",
		Flags: []cli.Flag{kindFlag(), force(),
			&cli.BoolFlag{Name: "purge", Usage: "remove the name and IDs of a key that is already deleted"},
		},
		Action: on(deleteKey),
	}, {
		Name: "trim", Usage: "erase the entries of a service's key below an offset", ArgsUsage: "STORE KEY OFFSET",
		Description: "The state, the IDs and the last entry stay. It stops at an entry that a view still needs.",
		Flags: []cli.Flag{kindFlag(), force(),
			&cli.IntFlag{Name: "state-version", Usage: "the Definition.Version `N` of the running service; required", HideDefault: true},
		},
		Action: on(trimKey),
	}, {
		Name: "drop", Usage: "delete the checkpoints of a view that no process has any more", ArgsUsage: "STORE VIEW",
		Description: "It refuses, even with -force, while a route has stored commands to deliver.\n" +
			"The view's own rows stay. A process that still has the view registers it again, and delivers the whole history, unless it is a route.",
		Flags:  []cli.Flag{kindFlag(), force()},
		Action: on(dropView),
	}}
}

// confirm returns an error that says what would be lost, unless -force is set.
func (s *session) confirm(format string, args ...any) error {
	if s.Bool("force") {
		return nil
	}
	return foundf("this would permanently "+format+".\nTo accept the loss, set -force", args...)
}

// serviceKey finds the one kind that has a log for the first argument. It returns no kind if none has.
func (s *session) serviceKey(ctx context.Context) (kind string, key erase.Key, err error) {
	kinds, err := s.chosen(ctx)
	if err != nil {
		return "", key, err
	}

	// Retention has a log with the name of each service, which may also be one of the user's keys.
	kind, key, err = s.storedKey(ctx, slices.DeleteFunc(slices.Clone(kinds), s.isUnaskedInternal))
	if kind == "" && err == nil {
		kind, key, err = s.storedKey(ctx, kinds)
	}
	if kind == "" && err == nil && s.Command.Name == "delete" && !s.Bool("purge") {
		kind, key, err = s.removedKey(ctx, kinds)
	}
	return kind, key, err
}

// storedKey finds the one of kinds that has a log for the first argument. It returns no kind if none has.
func (s *session) storedKey(ctx context.Context, kinds []string) (kind string, key erase.Key, err error) {
	for _, name := range kinds {
		logs, ok := s.Store.Kind(name).(durable.LogEngine)
		if !ok {
			continue
		}
		switch log, err := logs.ReadLog(ctx, s.args[0], nil); {
		case err != nil:
			return "", key, err
		case log.Fence != 0 && kind != "":
			return "", key, usagef("several kinds have a log %s: choose one with -kind", quoteKey(s.args[0]))
		case log.Fence != 0:
			kind, key = name, erase.KeyOf(logs, s.args[0], storeRetry)
		}
	}
	return kind, key, nil
}

// removedKey finds the one service among kinds whose retention may have removed the log of the first
// argument. Its views may still have the key's rows.
func (s *session) removedKey(ctx context.Context, kinds []string) (kind string, key erase.Key, err error) {
	for _, name := range kinds {
		switch removes, err := s.removesKeys(ctx, name); {
		case err != nil:
			return "", key, err
		case removes && kind != "":
			return "", key, usagef("several services may have removed %s: choose one with -kind", quoteKey(s.args[0]))
		case removes:
			kind, key = name, erase.KeyOf(s.Store.Kind(name).(durable.LogEngine), s.args[0], storeRetry)
		}
	}
	return kind, key, nil
}

// erasableKey returns the key that the first argument names, and its service.
func (s *session) erasableKey(ctx context.Context) (service admin.Service, key erase.Key, err error) {
	kind, key, err := s.serviceKey(ctx)
	if err != nil {
		return service, key, err
	}
	if kind == "" {
		return service, key, s.missingLog(ctx)
	}
	if err := checkErasable(kind); err != nil {
		return service, key, err
	}

	service, err = s.service(kind, key.Engine)
	return service, key, err
}

func deleteKey(ctx context.Context, s *session) error {
	service, key, err := s.erasableKey(ctx)
	if err != nil {
		return err
	}
	kind := service.Name
	log, err := key.Read(ctx)
	name, outcome := kind+" "+quoteKey(key.Name), "is deleted; its views keep their rows until a running service gives them the tombstone"
	switch {
	case err != nil:
	case s.Bool("purge"):
		outcome = "is purged"
		err = cmp.Or(key.CheckPurge(ctx, log), s.checkRoutes(ctx, kind, key.Name),
			s.confirm("forget %s and its IDs: a repeated request or a delivery by a frozen process would be applied to a new key", name))
		if err == nil {
			err = key.Purge(ctx, log)
		}
	case !s.Bool("force"):
		err = cmp.Or(key.CheckDelete(ctx, log), s.confirm("erase the state and %d entries of %s", log.Len-log.First, name))
	default:
		_, err = service.Delete(ctx, key.Name)
	}
	if err != nil {
		return err
	}
	fmt.Fprintln(s.Root().Writer, name, outcome)
	return s.scrub(ctx, key)
}

// scrub removes the copies of the erased data from the database's files. If a reader such as a backup prevents that
// throughout the retries, it says what is pending.
func (s *session) scrub(ctx context.Context, key erase.Key) error {
	err := erase.Scrub(ctx, key.Engine, storeRetry)
	if errors.Is(err, bundled.ErrScrubPending) {
		fmt.Fprintln(s.Root().Writer, "pending: the main file and the -wal file keep copies of erased data while another connection reads;",
			"after that, a running service removes them within a minute, and so does repeating this command")
		return nil
	}
	if err != nil {
		return fmt.Errorf("the database keeps copies until a later trim or delete succeeds: %w", err)
	}
	return nil
}

// checkRoutes fails if a route or a timer of any service may still deliver to key. Timers come last,
// because a route hands its timers to them.
func (s *session) checkRoutes(ctx context.Context, kind, key string) error {
	views, err := s.viewsOf(ctx, s.Kinds)
	for _, timers := range []bool{false, true} {
		for _, v := range views {
			if err != nil || !stuck.Routed(v.View) || (v.View == stuck.TimersView) != timers {
				continue
			}
			err = v.outbox().Each(ctx, func(c stuck.Command) error {
				// The reply to a timer of release 0.6 cannot tell that its key was purged.
				replies := v.Kind == stuck.TimersOf(kind) && c.From == key && c.Cause.ID == "" && len(c.IfAccepted)+len(c.IfRejected) > 0
				if c.ID == "" || replies || c.Service == kind && c.To == key {
					return fmt.Errorf("%w: %s %s %s may still deliver to the key from offset %d", backends.ErrHeldUp, v.Kind, v.View, quoteKey(c.Key), c.Offset)
				}
				return nil
			})
		}
	}
	return err
}

func trimKey(ctx context.Context, s *session) error {
	before, err := strconv.ParseInt(s.args[1], 10, 64)
	if err != nil || before < 0 {
		return usagef("the offset %q is not a number from 0 up", s.args[1])
	}
	if !s.IsSet("state-version") {
		return usagef("set -state-version to the Definition.Version of the running service: a key with another needs its entries")
	}
	service, key, err := s.erasableKey(ctx)
	if err != nil {
		return err
	}
	name := service.Name + " " + quoteKey(key.Name)
	first, err := service.Trim(ctx, key.Name, before, func(log erase.Log) error {
		if stored := log.State.Version; stored != s.Int("state-version") && !log.State.Deleted {
			return foundf("the state of %s has version %d, so its entries are needed to rebuild it: use Service.Trim", name, stored)
		}
		return s.confirm("erase %d entries of %s, which no other version can then rebuild from",
			max(0, min(before, log.Len-1)-log.First), name)
	})
	if err != nil {
		return err
	}
	if fmt.Fprintln(s.Root().Writer, name, "starts at offset", first); first < before {
		fmt.Fprintln(s.Root().Writer, "the last entry stays, with its command and events")
	}
	return s.scrub(ctx, key)
}

func dropView(ctx context.Context, s *session) error {
	if err := erase.CheckDrop(s.args[0]); err != nil {
		return err
	}
	v, _, err := s.entry(ctx, s.args[0], "0")
	if err != nil {
		return err
	}
	service, err := s.service(v.Kind, v.logs)
	if err != nil {
		return err
	}

	if !s.Bool("force") {
		lag, err := v.lag(ctx)
		return cmp.Or(err, service.CheckDrop(ctx, v.View),
			s.confirm("delete the checkpoints of %s %s, which has %d pending keys", v.Kind, v.View, lag.Pending))
	}

	if err := service.Drop(ctx, v.View); err != nil {
		return err
	}
	fmt.Fprintln(s.Root().Writer, v.Kind, v.View, "is dropped")
	return nil
}
