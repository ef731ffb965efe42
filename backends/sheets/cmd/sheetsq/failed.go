package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/backends/sheets"
)

func failedCommands(connect connector) []*cli.Command {
	flags := func() []cli.Flag {
		return []cli.Flag{
			&cli.StringFlag{Name: "code", Usage: "all that failed with this `CODE`"},
			&cli.BoolFlag{Name: "all", Usage: "all that failed and were not discarded"},
			&cli.BoolFlag{Name: "dry-run", Usage: "list the transactions and change nothing"},
		}
	}
	return []*cli.Command{{
		Name: "retry", Usage: "put failed transactions back into the queue; process runs them", ArgsUsage: "[TRANSACTION...]", Flags: flags(),
		Action: on(connect, func(ctx context.Context, s *session) error { return s.eachFailed(ctx, "reset", s.queue.Reset) }),
	}, {
		Name: "discard", Usage: "abandon failed transactions permanently", ArgsUsage: "[TRANSACTION...]", Flags: flags(),
		Action: on(connect, func(ctx context.Context, s *session) error { return s.eachFailed(ctx, "discarded", s.queue.Discard) }),
	}}
}

// eachFailed does something to the failed transactions that the command line names. It goes on after
// an error.
func (s *session) eachFailed(ctx context.Context, done string, do func(context.Context, string) error) error {
	code := sheets.Code(s.String("code"))
	if named := s.Args().Present(); named == (code != "" || s.Bool("all")) {
		return usagef("which transactions? Name them, or set -code or -all")
	}
	all, err := s.transactions(ctx)
	if err != nil {
		return err
	}
	ids := s.Args().Slice()
	if len(ids) == 0 {
		for _, id := range all.ids {
			if v := all.verdict(id); v.Status == sheets.StatusFailed && v.Code != sheets.CodeDiscarded && (code == "" || v.Code == code) {
				ids = append(ids, id)
			}
		}
	}
	var failed []error
	for _, id := range ids {
		v := all.verdict(id)
		switch {
		case all.tasks[id] == nil:
			failed = append(failed, fmt.Errorf("the queue holds no transaction %q", id))
		case v.Status != sheets.StatusFailed:
			failed = append(failed, fmt.Errorf("transaction %q has not failed, it is %s", id, v))
		case v.Code == sheets.CodeDiscarded:
			failed = append(failed, fmt.Errorf("transaction %q was discarded", id))
		case s.Bool("dry-run"):
			s.printf("would be %s: %s (%s)\n", done, id, v.Code)
		default:
			if err := do(ctx, id); err != nil {
				failed = append(failed, err)
				continue
			}
			s.printf("%s: %s (%s)\n", done, id, v.Code)
		}
	}
	return errors.Join(failed...)
}
