package main

import (
	"context"
	"fmt"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/schedule"
)

func checkCommands(connect connector) []*cli.Command {
	return []*cli.Command{{
		Name: "doctor", Usage: "check the spreadsheet for damage and suggest fixes",
		Action: on(connect, doctor),
	}, {
		Name: "repair", Usage: "replace a deleted, edited or rewound fence",
		Description: "Stop everything else that writes to the queue first. Pending transactions are kept, and sequences\ncontinue. doctor says when this is needed. Then run init, which protects the new sheet.",
		Action:      on(connect, func(ctx context.Context, s *session) error { return s.queue.RepairFence(ctx) }),
	}, {
		Name: "probe", Usage: "test the undocumented behaviour of the service",
		Description: "It prints a report for an issue. With -spreadsheet it adds scratch sheets there and removes them.\n" +
			"Otherwise it creates a spreadsheet, which a service account cannot. It uses the write quota for about three minutes.",
		Flags:  []cli.Flag{&cli.BoolFlag{Name: "throttle", Usage: "also use up the quota of a minute"}},
		Action: func(ctx context.Context, cmd *cli.Command) error { return probe(ctx, connect, cmd) },
	}}
}

func doctor(ctx context.Context, s *session) error {
	findings, err := s.examine(ctx)
	if err != nil {
		return err
	}
	for _, f := range findings {
		s.printf("%s\n", f)
	}
	if len(findings) > 0 {
		return fmt.Errorf("found %d", len(findings))
	}
	s.printf("nothing found\n")
	return nil
}

// examine looks a second time if there are findings, because a read just after a write may be stale.
func (s *session) examine(ctx context.Context) ([]sheets.Finding, error) {
	if findings, err := s.queue.Examine(ctx); err != nil || len(findings) == 0 {
		return nil, err
	}
	if err := schedule.Sleep(ctx, 3*time.Second); err != nil {
		return nil, err
	}
	return s.queue.Examine(ctx)
}
