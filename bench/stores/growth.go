package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// posting is an input, an entry of a log, and a row of its view.
type posting struct{ ID, Text string }

func (p posting) ident() string { return p.ID }

// grown is a store of logs with their rows in the same database.
type grown struct {
	backends.LogStore[string, int, string, string]
	rows backends.RowStore[string, int, string, posting]
}

func (g grown) put(ctx context.Context, key string, entries []backends.At[string, string]) []error {
	rows := make([]posting, len(entries))
	for i, at := range entries {
		rows[i] = posting{at.ID, at.Entry}
	}
	return g.rows.Put(ctx, key, rows)
}

var growing = projected.OnLogs(posting.ident,
	func(n int, p posting, pos int64) (int, string, int64, bool) { return n + 1, p.Text, pos, true },
	func(at backends.At[string, string]) int64 { return at.Pos },
	schedule.Recurs(3), projected.Tail("rows", grown.put))

// identities are made of the numbers of entries.
var identities = []struct {
	name string
	most float64 // that a long history may cost, 0 if that is told only
	of   func(n int) string
}{
	{"ordered", 1.5, func(n int) string { return fmt.Sprintf("%016x", n) }},
	{"random", 0, func(n int) string { return fmt.Sprintf("%016x", scattered(uint64(n))) }},
}

// scattered gives every number another, in no visible order. It is the end of splitmix64.
func scattered(n uint64) uint64 {
	n = (n + 1) * 0x9e3779b97f4a7c15
	n = (n ^ n>>30) * 0xbf58476d1ce4e5b9
	n = (n ^ n>>27) * 0x94d049bb133111eb
	return n ^ n>>31
}

// history is how long two logs are that are compared, and how many batches each of them gets.
type history struct{ short, long, batches int }

var (
	years = history{10_000, 1_000_000, 200}
	days  = history{1000, 10_000, 20}
)

// growth shows what the commit and the projection of a batch of 64 cost on a long log and on a
// short one. Its error says what costs too much.
func growth(ctx context.Context, show io.Writer, dir string, chosen []engine, h history) (failed error) {
	var rows [][]string
	for _, e := range chosen {
		for _, ids := range identities {
			short, long, err := e.compare(ctx, dir, h, ids.of)
			if errors.Is(err, errNoLogs) {
				fmt.Fprintf(show, "%s: %v\n", e.title, err)
				break
			}
			if err != nil {
				return errors.Join(failed, fmt.Errorf("%s: %w", e.name, err))
			}
			ratio := long.Seconds() / short.Seconds()
			what := fmt.Sprintf("%s, %s identities", e.title, ids.name)
			fmt.Fprintf(show, "%s: %s\n", what, report.Times(ratio))
			rows = append(rows, []string{what, report.Duration(short), report.Duration(long), report.Times(ratio)})
			if ids.most > 0 && ratio > ids.most {
				failed = errors.Join(failed, fmt.Errorf("%s: a long history costs %.2f times a short one, want at most %v", what, ratio, ids.most))
			}
		}
	}
	header := []string{"64 more entries, median", fmt.Sprintf("at %d", h.short), fmt.Sprintf("at %d", h.long), "ratio"}
	fmt.Fprintf(show, "\n%s", report.Table(header, rows))
	return failed
}

var errNoLogs = errors.New("left out, because it has no durable logs")

// compare returns the median times of a batch. The two logs are in databases of their own, and get
// their batches in turns, so that both meet the same machine.
func (e engine) compare(ctx context.Context, parent string, h history, id func(int) string) (short, long time.Duration, err error) {
	err = e.with(ctx, parent, func(running *server) error {
		if running.kinds == nil {
			return errNoLogs
		}
		logs := []*growingLog{newGrowingLog(running.kinds[0], id), newGrowingLog(running.kinds[1], id)}
		for i, length := range []int{h.short, h.long} {
			for logs[i].length < length {
				if _, err := logs[i].write(ctx, min(10_000, length-logs[i].length)); err != nil {
					return err
				}
			}
		}
		times, err := load.Turns(h.batches, len(logs), func(i int) (time.Duration, error) { return logs[i].write(ctx, 64) })
		if err == nil {
			short, long = median(times[0]), median(times[1])
		}
		return err
	})
	return short, long, err
}

func median(times []time.Duration) time.Duration {
	return load.Median(times, func(d time.Duration) time.Duration { return d })
}

// growingLog is the log of one key.
type growingLog struct {
	call   func(context.Context, string, []posting) ([]projected.Outcome[*backends.Error, int64], error)
	id     func(int) string
	length int
}

func newGrowingLog(kind durable.Kind, id func(int) string) *growingLog {
	none := func(int) iter.Seq2[string, posting] { return func(func(string, posting) bool) {} }
	store := grown{
		durable.NewLog[string, int, string, string](kind),
		durable.NewRows[string](kind, none, posting.ident),
	}
	return &growingLog{call: growing.Provide(store).Call, id: id}
}

// write commits and projects n more entries, and returns how long that took.
func (l *growingLog) write(ctx context.Context, n int) (took time.Duration, err error) {
	batch := make([]posting, n)
	for i := range batch {
		batch[i] = posting{l.id(l.length + i), strings.Repeat("x", entrySize)}
	}
	begun := time.Now()
	outcomes, err := l.call(ctx, "key", batch)
	took = time.Since(begun)
	if err != nil {
		return 0, err
	}
	for i, o := range outcomes {
		if o.Status != projected.Projected || o.Result != int64(l.length+i) {
			return 0, fmt.Errorf("entry %d: %v at %d: %w", l.length+i, o.Status, o.Result, o.Err)
		}
	}
	l.length += n
	return took, nil
}
