package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/goferry/goferry/bench/internal/program"
	"github.com/goferry/goferry/bench/internal/report"
)

// legend says how to read the printed tables.
func legend() string {
	return fmt.Sprintf(`With %s.

All workloads use records of 1 KiB plus 100 bytes per entry of the last write, and read before every commit:

- seq1, seq64: one writer on one key, with 1 or 64 entries per write
- 64 keys, 64x64: 64 writers on separate keys, with 1 or 64 entries per write; "ungrouped" disables shared transactions
- many64: one entry to each of 64 keys concurrently, waiting for all
- proj1, proj64: a commit of 1 or 64 entries and the projection of their rows
- hot8: 8 writers on one key, retrying conflicts immediately, or batched through lanes

Rates, times and per-round ratios are medians of three rounds. Transactions and statements are per commit and include projections.
Clients and servers share the cores. Every run is checked for lost and duplicated entries.
`, program.Versions("modernc.org/sqlite", "github.com/jackc/pgx/v5", "go.etcd.io/etcd/server/v3"))
}

// summary returns the published table: the entries per second of the main cells on each database.
func summary(all []measured) string {
	header := []string{"entries/s"}
	for _, m := range all {
		header = append(header, m.title)
	}
	var rows [][]string
	for _, c := range []struct{ name, label string }{
		{"seq1", "One writer"},
		{"seq64", "One writer, batches of 64"},
		{"proj64", "The same, with a row view"},
		{"64 keys", "64 writers on separate keys"},
		{"hot8", "8 writers on one key"},
		{"hot8 lanes", "The same, through a lane"},
	} {
		row := []string{c.label}
		for _, m := range all {
			row = append(row, report.Number(m.rate(c.name)))
		}
		rows = append(rows, row)
	}
	return report.Table(header, rows)
}

// origin says when and where a run was measured.
func origin(run program.Run, sync time.Duration) string {
	return fmt.Sprintf("Measured %s An fsync takes %s.\n", run.Origin(), report.Duration(sync))
}

// syncTime returns the median time of a small write within a file and its sync, as in a log.
func syncTime(dir string) (_ time.Duration, err error) {
	f, err := os.CreateTemp(dir, "sync")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	if err := f.Truncate(1 << 20); err != nil {
		return 0, err
	}
	times := make([]time.Duration, 51)
	for i := range times {
		begun := time.Now()
		if _, err := f.WriteAt(make([]byte, 1024), int64(i)<<10); err != nil {
			return 0, err
		}
		if err := f.Sync(); err != nil {
			return 0, err
		}
		times[i] = time.Since(begun)
	}
	return median(times), nil
}
