package main

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/csvfile"
)

const versionHeader = "_version"

// listOfMarks matches a comma that is not that of a number, such as -9,99.
var listOfMarks = regexp.MustCompile(`(^|\D),|,(\D|$)`)

func csvCommands(connect connector) []*cli.Command {
	table := func() cli.Flag {
		return &cli.StringFlag{Name: "table", Usage: "the `NAME` of the table", Required: true}
	}
	return []*cli.Command{{
		Name: "import", Usage: "write the rows of a CSV file into a table, by their keys", ArgsUsage: "FILE",
		Description: "Rows whose keys are not in the table are inserted, and those that differ are updated. None is\n" +
			"deleted. Values take the type that their column has in the table. The delimiter and the header\n" +
			"are detected. Nothing is queued unless the whole file is valid.",
		DisableSliceFlagSeparator: true,
		Flags: []cli.Flag{
			table(),
			&cli.BoolFlag{Name: "enqueue", Usage: "only enqueue the rows; another process applies them"},
			&cli.StringFlag{Name: "decimal", Usage: "the decimal `SEPARATOR`, point or comma, for numbers such as 1,300"},
			&cli.StringFlag{Name: "dates", Usage: "the `ORDER`, day-first or month-first, of dates such as 01/02/2024"},
			&cli.StringSliceFlag{Name: "type", Usage: "`COLUMN=TYPE` reads a column as text, number, bool or date"},
			&cli.StringSliceFlag{Name: "allow-blank", Usage: "accept blanks in a `COLUMN` of numbers, bools or dates that has none"},
			&cli.StringSliceFlag{Name: "missing", Usage: "read `TEXT` without quotes, such as NA or NULL, as a blank"},
			&cli.StringFlag{Name: "quoted-missing", Usage: "the `MEANING`, blank or text, of a value of -missing that has quotes"},
			&cli.BoolFlag{Name: "one-header", Usage: "accept rows that only resemble the header"},
			&cli.BoolFlag{Name: "trim", Usage: "remove the spaces around text"},
			&cli.BoolFlag{Name: "skip-unknown", Usage: "ignore columns that the table lacks, or that have no header"},
			&cli.StringFlag{Name: "encoding", Usage: "the `NAME` of an encoding other than UTF-8, such as windows-1252"},
		},
		Action: on(connect, importCSV),
	}, {
		Name: "export", Usage: "write a table as CSV",
		Flags: []cli.Flag{
			table(),
			&cli.StringFlag{Name: "o", Usage: "write to `FILE`, not to the standard output"},
			&cli.BoolFlag{Name: "bom", Usage: "for Excel: add a byte order mark, and a ' before all text that looks like a formula or a number"},
		},
		Action: on(connect, exportCSV),
	}}
}

// table returns a table that is set up, without the column of versions.
func (s *session) table(ctx context.Context, name string) (sheets.Table, error) {
	tables, err := s.queue.Tables(ctx)
	if err != nil {
		return sheets.Table{}, err
	}
	i := slices.IndexFunc(tables, func(t sheets.Table) bool { return t.Name == name })
	if i < 0 {
		return sheets.Table{}, fmt.Errorf("there is no table %q; init makes one", name)
	}
	t := tables[i]
	t.Columns = slices.DeleteFunc(t.Columns, func(header string) bool { return header == versionHeader || header == "" })
	return t, nil
}

func exportCSV(ctx context.Context, s *session) error {
	table, err := s.table(ctx, s.String("table"))
	if err != nil {
		return err
	}
	rows, err := s.queue.ReadCanonical(ctx, table.Name)
	if err != nil {
		return err
	}
	var out bytes.Buffer
	if err := csvfile.Write(&out, table.Columns, rows, s.Bool("bom")); err != nil {
		return err
	}
	if file := s.String("o"); file != "" {
		return os.WriteFile(file, out.Bytes(), 0o644)
	}
	_, err = out.WriteTo(s.Root().Writer)
	return err
}

// readText is [csvfile.ReadText] for a path.
func readText(path, encoding string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	return csvfile.ReadText(file, encoding)
}

// openCSV opens the file of an import, and reports what it had to assume.
func (s *session) openCSV(table sheets.Table) (*csvfile.File, error) {
	opts, err := s.csvOptions(table)
	if err != nil {
		return nil, err
	}
	text, err := readText(s.Args().First(), s.String("encoding"))
	if err != nil {
		return nil, err
	}
	file, err := csvfile.Open(text, table.Columns, table.Key, opts)
	if err == nil && file.Skipped > 0 {
		fmt.Fprintf(s.Root().ErrWriter, "rows skipped above the header: %d\n", file.Skipped)
	}
	return file, err
}

func (s *session) csvOptions(table sheets.Table) (csvfile.Options, error) {
	opts := csvfile.Options{Decimal: s.String("decimal"), Trim: s.Bool("trim"), SkipUnknown: s.Bool("skip-unknown"), Types: map[string]csvfile.Type{}}
	if !slices.Contains([]string{"", "point", "comma"}, opts.Decimal) {
		return opts, usagef("-decimal is point or comma")
	}
	if opts.Dates = s.String("dates"); !slices.Contains([]string{"", "day-first", "month-first"}, opts.Dates) {
		return opts, usagef("-dates is day-first or month-first")
	}
	for _, flag := range s.StringSlice("type") {
		at := strings.LastIndex(flag, "=")
		column, t := flag[:max(at, 0)], csvfile.Type(flag[at+1:])
		if !slices.Contains(table.Columns, column) || !slices.Contains([]csvfile.Type{csvfile.Text, csvfile.Number, csvfile.Bool, csvfile.Date}, t) {
			return opts, usagef("-type %s: want one of the columns %q, then =text, =number, =bool or =date", flag, table.Columns)
		}
		opts.Types[column] = t
	}
	opts.Missing = slices.DeleteFunc(s.StringSlice("missing"), func(mark string) bool { return mark == "" })
	if slices.ContainsFunc(opts.Missing, listOfMarks.MatchString) {
		return opts, usagef("-missing takes one value: repeat the flag, as in -missing NA -missing NULL")
	}
	opts.QuotedMissing = s.String("quoted-missing")
	if !slices.Contains([]string{"", "blank", "text"}, opts.QuotedMissing) {
		return opts, usagef("-quoted-missing is blank or text")
	}
	if opts.QuotedMissing != "" && len(opts.Missing) == 0 {
		return opts, usagef("-quoted-missing needs -missing")
	}
	opts.OneHeader = s.Bool("one-header")
	opts.Declared, opts.AllowBlank = table.Types, s.StringSlice("allow-blank")
	for _, column := range opts.AllowBlank {
		if !slices.Contains(table.Columns, column) {
			return opts, usagef("-allow-blank %s: want one of the columns %q", column, table.Columns)
		}
	}
	return opts, nil
}

// planImport compares the file with the table. It first applies what is queued, such as the rows of
// an interrupted import, which would otherwise conflict with the plan.
func (s *session) planImport(ctx context.Context) (plan, error) {
	table, err := s.table(ctx, s.String("table"))
	if err != nil {
		return plan{}, err
	}
	file, err := s.openCSV(table)
	if err != nil {
		return plan{}, err
	}
	status, err := s.queue.ReadTaskQueueStatus(ctx)
	if err != nil {
		return plan{}, err
	}
	if status.Waiting > 0 && s.Bool("enqueue") {
		fmt.Fprintf(s.Root().ErrWriter, "warning: %d transactions are still queued, and rows that they change will fail with a conflict\n", status.Waiting)
	} else if status.Waiting > 0 {
		if err := s.process(ctx, math.MaxInt, time.Hour); err != nil {
			return plan{}, err
		}
	}
	rows, err := s.queue.ReadCanonical(ctx, table.Name)
	if err != nil {
		return plan{}, err
	}
	return newPlan(table, rows, file, status.Cells)
}

func importCSV(ctx context.Context, s *session) error {
	if s.Args().Len() != 1 {
		return usagef("which file? Name exactly one")
	}
	p, err := s.planImport(ctx)
	if err != nil {
		return fmt.Errorf("nothing imported from %s: %w", s.Args().First(), err)
	}
	p.warn(s.Root().ErrWriter)
	if s.Bool("enqueue") {
		return s.enqueuePlan(ctx, p)
	}
	return s.applyPlan(ctx, p)
}
