package main

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/backends/sheets"
)

func statusCommands(connect connector) []*cli.Command {
	return []*cli.Command{{
		Name: "status", Usage: "count what is in the queue",
		Flags:  []cli.Flag{&cli.BoolFlag{Name: "json", Usage: "print it as JSON"}},
		Action: on(connect, status),
	}, {
		Name: "show", Usage: "print the tasks of transactions, without payloads", ArgsUsage: "TRANSACTION...",
		Action: on(connect, show),
	}}
}

// statusJSON is what status -json prints.
type statusJSON struct {
	State          sheets.State  `json:"state"`
	Pending        int           `json:"pending"`
	Processing     int           `json:"processing"`
	Done           int           `json:"done"`
	Failed         int           `json:"failed"`
	Discarded      int           `json:"discarded"`
	OldestPending  time.Time     `json:"oldestPending,omitzero"`
	RecentFailures []failureJSON `json:"recentFailures"`
	Tampered       int64         `json:"tampered"`
	Holes          int64         `json:"holes"`
	Quarantined    int           `json:"quarantined"`
	Cells          int           `json:"cells"`
	Warning        string        `json:"warning,omitempty"`
}

type failureJSON struct {
	Transaction string      `json:"transaction"`
	Code        sheets.Code `json:"code"`
}

func status(ctx context.Context, s *session) error {
	got, err := s.queue.ReadTaskQueueStatus(ctx)
	if err != nil {
		return err
	}
	if s.Bool("json") {
		out := statusJSON{
			State: got.State, Pending: got.Pending, Processing: got.Processing, Done: got.Done, Failed: got.Failed, Discarded: got.Discarded,
			OldestPending: got.OldestPending, RecentFailures: []failureJSON{},
			Tampered: got.Tampered, Holes: got.Holes, Quarantined: got.Quarantined, Cells: got.Cells, Warning: got.Warning,
		}
		for _, f := range got.RecentFailures {
			out.RecentFailures = append(out.RecentFailures, failureJSON{f.TransactionID, f.Code})
		}
		text, err := json.MarshalIndent(out, "", "  ")
		s.printf("%s\n", text)
		return err
	}
	s.printf("%s: %d pending, %d processing, %d done, %d failed, %d discarded\n",
		got.State, got.Pending, got.Processing, got.Done, got.Failed, got.Discarded)
	if !got.OldestPending.IsZero() {
		s.printf("the oldest pending transaction has waited for %v\n", time.Since(got.OldestPending).Round(time.Second))
	}
	for _, f := range got.RecentFailures {
		s.printf("failed: %s (%s)\n", f.TransactionID, f.Code)
	}
	if got.Warning != "" {
		s.printf("warning: %s\n", got.Warning)
	}
	if got.Tampered+got.Holes+int64(got.Quarantined) > 0 {
		s.printf("the internal sheets were edited: %d edits, %d missing rows, %d rows without a transaction; run doctor\n", got.Tampered, got.Holes, got.Quarantined)
	}
	return nil
}

func show(ctx context.Context, s *session) error {
	if !s.Args().Present() {
		return usagef("which transactions?")
	}
	all, err := s.transactions(ctx)
	if err != nil {
		return err
	}
	for _, id := range s.Args().Slice() {
		tasks := all.tasks[id]
		if len(tasks) == 0 {
			return fmt.Errorf("the queue holds no transaction %q; it was removed by a cleanup, or never enqueued", id)
		}
		s.printf("%s: %s\n", id, all.verdict(id))
		for _, t := range tasks {
			s.printf("  %s  %s %s %s, attempt %s, enqueued %s, updated %s%s\n",
				t["sequence"], t["status"], t["operation"], t["sheetName"], t["attempts"], t["createdAt"], t["updatedAt"], reason(t))
		}
	}
	return nil
}

// reason is why a task failed or waits, "" if the queue does not say.
func reason(t task) string {
	if t["lastErrorCode"] == "" {
		return ""
	}
	return fmt.Sprintf(": %s %s", t["lastErrorCode"], t["lastErrorMessage"])
}
