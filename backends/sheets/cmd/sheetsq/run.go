package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/schollz/progressbar/v3"
	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/backends/sheets"
)

func runCommands(connect connector) []*cli.Command {
	return []*cli.Command{{
		Name: "init", Usage: "set up the queue, and a table in it",
		Description: "An existing sheet with the name of the table is imported, once. If it has rows, set -edits.\n" +
			"It is safe to run again.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "table", Usage: "the `NAME` of a table, and the title of its visible sheet"},
			&cli.StringFlag{Name: "key", Usage: "the `HEADER` of its primary key column", Value: "id"},
			&cli.StringSliceFlag{Name: "columns", Usage: "the comma-separated `HEADERS` of all its columns"},
			&cli.StringFlag{Name: "edits", Usage: "the `POLICY` for edits of the visible sheet: overwrite, import or import-and-delete"},
			&cli.StringSliceFlag{Name: "editor", Usage: "the `ADDRESS` of an account that may edit the internal sheets, besides the owner"},
			&cli.BoolFlag{Name: "warn-only", Usage: "protect internal sheets with a warning only, so that several accounts can write"},
		},
		Action: on(connect, initialize),
	}, {
		Name: "process", Usage: "apply what is pending",
		Flags: []cli.Flag{
			&cli.IntFlag{Name: "max", Usage: "stop after `N` transactions", Value: 10_000},
			&cli.DurationFlag{Name: "for", Usage: "start no transaction after this time", Value: 5 * time.Minute},
		},
		Action: on(connect, func(ctx context.Context, s *session) error {
			return s.process(ctx, s.Int("max"), s.Duration("for"))
		}),
	}, {
		Name: "sync", Usage: "bring visible sheets up to date", ArgsUsage: "[TABLE...]",
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "force", Usage: "overwrite edits of the visible sheet, even if no transaction has changed the table"},
			&cli.BoolFlag{Name: "import-edits", Usage: "save the edits of tables that import them, without your program's CheckEdit"},
		},
		Action: on(connect, sync),
	}, {
		Name: "cleanup", Usage: "remove the rows of old transactions",
		Flags: []cli.Flag{
			&cli.DurationFlag{Name: "retention", Usage: "how long to keep a transaction after it ends",
				DefaultText: "168h, or your program's longer MinRetention"},
			&cli.DurationFlag{Name: "discard-conflicts", Usage: "also discard transactions that failed with a conflict so long ago"},
		},
		Action: on(connect, cleanup),
	}}
}

var editPolicies = map[string]sheets.EditPolicy{
	"overwrite": sheets.OverwriteEdits, "import": sheets.ImportEdits, "import-and-delete": sheets.ImportEditsAndDeletes,
}

func initialize(ctx context.Context, s *session) error {
	edits, known := editPolicies[s.String("edits")]
	if s.IsSet("edits") && !known {
		return usagef("-edits is overwrite, import or import-and-delete")
	}
	config := sheets.Config{Editors: s.StringSlice("editor"), WarnOnly: s.Bool("warn-only")}
	if name := s.String("table"); name != "" {
		config.Tables = []sheets.Table{{Name: name, Key: s.String("key"), Columns: s.StringSlice("columns"), Edits: edits}}
	} else if s.IsSet("key") || s.IsSet("columns") || s.IsSet("edits") {
		return usagef("which table? Set -table")
	}
	if err := s.open(config).Initialize(ctx); err != nil {
		return err
	}
	s.printf("initialised\n")
	return nil
}

// chunk is how many transactions are applied between two steps of the progress bar.
const chunk = 2000

// process applies up to most transactions.
func (s *session) process(ctx context.Context, most int, runtime time.Duration) error {
	status, err := s.queue.ReadTaskQueueStatus(ctx)
	if err != nil {
		return err
	}
	end := time.Now().Add(runtime)
	meter := s.newMeter("applied", min(most, status.Waiting))
	var sum sheets.Progress
	for sum.Done+sum.Failed < most && time.Now().Before(end) {
		ended, err := s.processSome(ctx, &sum, sheets.ProcessOptions{
			MaxTransactions: min(chunk, most-sum.Done-sum.Failed), MaxRuntime: time.Until(end),
		})
		if err != nil {
			return fmt.Errorf("after %d transactions: %w", sum.Done+sum.Failed, err)
		}
		if ended == 0 {
			break
		}
		meter.set(sum.Done + sum.Failed)
	}
	s.printProgress(sum)
	return nil
}

// processSome makes one pass over the queue, and adds its progress to sum. It returns how many transactions it has ended.
func (s *session) processSome(ctx context.Context, sum *sheets.Progress, opts sheets.ProcessOptions) (ended int, err error) {
	p, err := s.queue.ProcessTaskQueueBulk(ctx, opts)
	sum.Done += p.Done
	sum.Failed += p.Failed
	sum.Waiting = p.Waiting
	return p.Done + p.Failed, err
}

func (s *session) printProgress(p sheets.Progress) {
	s.printf("%d done, %d failed, %d still waiting\n", p.Done, p.Failed, len(p.Waiting))
}

// meter shows how far something is: by a bar on a terminal, and by lines elsewhere.
type meter struct {
	out   io.Writer
	what  string
	total int
	bar   *progressbar.ProgressBar
}

func (s *session) newMeter(what string, total int) meter {
	m := meter{out: s.Root().ErrWriter, what: what, total: total}
	if screen, ok := m.out.(terminal); ok && total > 0 {
		m.bar = progressbar.NewOptions(total, progressbar.OptionSetWriter(screen.raw), progressbar.OptionSetDescription(what),
			progressbar.OptionShowCount(), progressbar.OptionClearOnFinish())
	}
	return m
}

func (m meter) set(n int) {
	switch {
	case m.bar != nil:
		_ = m.bar.Set(min(n, m.total)) // Only the terminal could fail.
	case n > 0:
		fmt.Fprintf(m.out, "%s %d of %d\n", m.what, n, max(n, m.total))
	}
}

func cleanup(ctx context.Context, s *session) error {
	if s.IsSet("retention") && s.Duration("retention") < 24*time.Hour {
		return usagef("-retention must be at least 24h")
	}

	got, err := s.queue.Cleanup(ctx, sheets.CleanupOptions{MinRetention: s.Duration("retention"), DiscardConflictsAfter: s.Duration("discard-conflicts")})
	if err == nil {
		s.printf("removed %d rows, redacted %d\n", got.Removed, got.Redacted)
	}
	return err
}
