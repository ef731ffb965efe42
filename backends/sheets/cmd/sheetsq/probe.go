package main

import (
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/urfave/cli/v3"
	sheetsv4 "google.golang.org/api/sheets/v4"
)

func probe(ctx context.Context, connect connector, cmd *cli.Command) error {
	ctx, cancel := context.WithTimeout(ctx, cmd.Duration("timeout"))
	defer cancel()
	service, err := connect(ctx, cmd)
	if err != nil {
		return err
	}
	id := cmd.String("spreadsheet")
	if id == "" {
		made, err := service.Spreadsheets.Create(&sheetsv4.Spreadsheet{
			Properties: &sheetsv4.SpreadsheetProperties{Title: "sheetsq probe: delete me"},
		}).Context(ctx).Do()
		if err != nil {
			return fmt.Errorf("cannot create a spreadsheet (service accounts cannot: share one and set -spreadsheet): %w", err)
		}
		id = made.SpreadsheetId
		defer fmt.Fprintf(cmd.Root().ErrWriter, "You can delete %s now.\n", made.SpreadsheetUrl)
	}
	p, err := newProber(ctx, service, id, quota(cmd))
	if err != nil {
		return err
	}
	return p.withScratch(ctx, func() error { return p.report(ctx, cmd) })
}

// report asks all questions and prints the answers.
func (p *prober) report(ctx context.Context, cmd *cli.Command) error {
	out := cmd.Root().Writer
	version := "unknown"
	if info, ok := debug.ReadBuildInfo(); ok {
		version = info.Main.Version
	}
	fmt.Fprintf(out, "Google Sheets API, asked on %s by sheetsq %s\n\n| question | answer | needed |\n| --- | --- | --- |\n", time.Now().UTC().Format(time.DateOnly), version)
	wrong, open, all := 0, 0, questions
	if cmd.Bool("throttle") {
		all = append(slices.Clip(all), question{"Is a throttled write applied nevertheless?", "", (*prober).throttled})
	}
	for _, q := range all {
		answer, err := q.try(p, ctx)
		for tries := 1; err != nil && tries < 4; tries++ {
			answer, err = q.try(p, ctx)
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			if answer = "inconclusive: " + err.Error(); q.need != "" {
				open++
			}
		case q.need != "" && answer != q.need:
			wrong++
		}
		fmt.Fprintf(out, "| %s | %s | %s |\n", q.ask, answer, q.need)
	}
	if wrong > 0 {
		return fmt.Errorf("%d answers are not what the queue needs: please open an issue with this report", wrong)
	} else if open > 0 {
		return fmt.Errorf("%d answers are inconclusive: try again while nothing else uses the quota", open)
	}
	return nil
}
