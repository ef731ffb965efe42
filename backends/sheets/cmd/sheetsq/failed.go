package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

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
		Action: on(connect, retry),
	}, {
		Name: "discard", Usage: "abandon failed transactions, or named open ones, permanently", ArgsUsage: "[TRANSACTION...]", Flags: flags(),
		Action: on(connect, discard),
	}}
}

func retry(ctx context.Context, s *session) error {
	chosen, err := s.choose(ctx, "reset", sheets.StatusFailed)
	for _, id := range chosen.ids {
		if failure := s.queue.Reset(ctx, id); failure != nil {
			err = errors.Join(err, failure)
			continue
		}
		s.printf("reset: %s\n", chosen.describe(id))
	}
	return err
}

func discard(ctx context.Context, s *session) error {
	chosen, err := s.choose(ctx, "discarded", sheets.StatusFailed, sheets.StatusPending, sheets.StatusProcessing)
	n, failure := s.queue.DiscardAll(ctx, chosen.ids)
	for _, id := range chosen.ids[:n] {
		s.printf("discarded: %s\n", chosen.describe(id))
	}
	return errors.Join(err, failure)
}

// choose returns the transactions that the command line names and that have one of statuses, together
// with an error for the others. -code and -all name only failed ones. With -dry-run it prints what would
// be done, and returns none.
func (s *session) choose(ctx context.Context, done string, statuses ...sheets.Status) (transactions, error) {
	code := sheets.Code(s.String("code"))
	if named := s.Args().Present(); named == (code != "" || s.Bool("all")) {
		return transactions{}, usagef("which transactions? Name them, or set -code or -all")
	}
	all, err := s.transactions(ctx)
	if err != nil {
		return transactions{}, err
	}
	ids := s.Args().Slice()
	if len(ids) == 0 {
		for _, id := range all.ids {
			if v := all.verdict(id); v.Status == sheets.StatusFailed && v.Code != sheets.CodeDiscarded && (code == "" || v.Code == code) {
				ids = append(ids, id)
			}
		}
	}

	chosen := transactions{tasks: all.tasks}
	var failed []error
	for _, id := range ids {
		v := all.verdict(id)
		switch {
		case all.tasks[id] == nil:
			failed = append(failed, fmt.Errorf("the queue holds no transaction %q", id))
		case !slices.Contains(statuses, v.Status):
			failed = append(failed, fmt.Errorf("transaction %q has not failed, it is %s", id, v))
		case v.Code == sheets.CodeDiscarded:
			failed = append(failed, fmt.Errorf("transaction %q was discarded", id))
		case s.Bool("dry-run"):
			s.printf("would be %s: %s\n", done, all.describe(id))
		default:
			chosen.ids = append(chosen.ids, id)
		}
	}
	return chosen, errors.Join(failed...)
}

// describe returns the ID of a transaction with its error code, or with its status if it has none.
func (all *transactions) describe(id string) string {
	v := all.verdict(id)
	return fmt.Sprintf("%s (%s)", id, cmp.Or(string(v.Code), string(v.Status)))
}
