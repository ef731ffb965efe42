package main

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/outbox"
)

// The contenders and the figures of the section pages.
const (
	withoutIndex = "no index"
	withIndex    = "index"

	pageMillis   = "page: ms"
	pageKB       = "page: kB of memory"
	expiryMillis = "expiry: ms"
	expiryMB     = "expiry: MB of memory"
)

var historyLengths = map[string]int{"1000 rows": 1000, "100000 rows": 100_000, "1000000 rows": 1_000_000}

var pages = suite.Section{
	Name:   "pages",
	Page:   report.Readme,
	Rounds: 3,
	Suites: []suite.Suite{pagesOn(onSQLite), pagesOn(onPostgres), pagesOn(onMongoDB)},
	Summary: func(t *report.Tables, r suite.Result) {
		for _, contender := range r.Contenders {
			row := t.Row(contender, r.Title())
			for _, figure := range []string{pageMillis, pageKB, expiryMillis, expiryMB} {
				row.Set(figure, r.Count(contender, figure))
			}
		}
	},
}

// pagesOn keeps each database for all its rounds, because filling it takes longer than they do.
func pagesOn(e engine) suite.Suite {
	var workloads []suite.Workload
	for _, name := range []string{"1000 rows", "100000 rows", "1000000 rows"} {
		workloads = append(workloads, suite.Workload{Name: name, Contenders: []string{withoutIndex, withIndex}})
	}

	histories := map[string]*rowHistory{}
	return e.suite(workloads, func(ctx context.Context, t trial) (load.Sample, error) {
		name := t.workload + t.contender
		if histories[name] == nil {
			db, err := t.open(0)
			if err != nil {
				return load.Sample{}, err
			}
			db.add(func() error { delete(histories, name); return nil })

			if histories[name], err = newRowHistory(ctx, db.Kind("bench"), t.contender == withIndex); err != nil {
				return load.Sample{}, err
			}
		}

		length := historyLengths[t.workload]
		if t.Quick {
			length = 100
		}
		return histories[name].measure(ctx, length)
	})
}

const historyKey = "account"

type numberedRow struct {
	Number, Cents int
	At            time.Time
}

// rowHistory is one key, whose rows have the numbers from first up to next.
type rowHistory struct {
	engine      durable.Engine
	store       *outbox.Store[numberedRow]
	first, next int
}

func newRowHistory(ctx context.Context, e durable.Engine, indexed bool) (*rowHistory, error) {
	h := &rowHistory{engine: e, store: outbox.OnEngine[numberedRow](e)}

	_, err := e.Commit(ctx, historyKey, 0, durable.StoredRecord{Body: []byte(`{"version":1,"state":0}`)})
	if err == nil && indexed {
		err = h.store.CreateIndex(ctx)
	}
	return h, err
}

// measure fills the history up to length, reads its latest page, and expires a tenth of it.
func (h *rowHistory) measure(ctx context.Context, length int) (load.Sample, error) {
	sample := load.Sample{Counts: map[string]float64{}}
	if err := h.fill(ctx, length); err != nil {
		return sample, err
	}
	if err := h.measurePage(ctx, &sample); err != nil {
		return sample, err
	}
	return sample, h.measureExpiry(ctx, length/10, sample.Counts)
}

func (h *rowHistory) fill(ctx context.Context, length int) error {
	for end := h.first + length; h.next < end; {
		rows := make([]durable.StoredRow, min(1000, end-h.next))
		for i := range rows {
			rows[i].ID = fmt.Sprintf("%036d", h.next)
			rows[i].Body = fmt.Appendf(nil, `{"Number":%d,"Cents":1234,"At":"2026-01-02T03:04:05Z"}`, h.next)
			h.next++
		}

		if err := h.engine.Put(ctx, historyKey, rows); err != nil {
			return err
		}
	}
	return nil
}

func (h *rowHistory) measurePage(ctx context.Context, sample *load.Sample) error {
	const size = 20

	before, began, calls := collectedMemory(), time.Now(), 0.0
	for ; calls == 0 || calls < 100 && time.Since(began) < 200*time.Millisecond; calls++ {
		page, _, err := h.store.Page(ctx, historyKey, outbox.PageQuery{Size: size, NewestFirst: true})
		if err != nil {
			return err
		}
		if len(page) != size || page[0].Row.Number != h.next-1 {
			return fmt.Errorf("the page of %d rows is not the latest", len(page))
		}
	}

	sample.PerSecond = calls / time.Since(began).Seconds()
	sample.Counts[pageMillis] = 1000 / sample.PerSecond
	sample.Counts[pageKB] = float64(collectedMemory().TotalAlloc-before.TotalAlloc) / calls / 1e3
	return nil
}

// measureExpiry takes the live heap when the expiry has reached the first row that stays.
func (h *rowHistory) measureExpiry(ctx context.Context, rows int, figures map[string]float64) error {
	h.first += rows

	var collecting time.Duration
	before, began := collectedMemory(), time.Now()
	removed, err := h.store.Expire(ctx, func(_ string, entry outbox.Entry[numberedRow]) bool {
		if entry.Row.Number < h.first {
			return true
		}

		paused := time.Now()
		figures[expiryMB] = max(0, float64(collectedMemory().HeapAlloc)-float64(before.HeapAlloc)) / 1e6
		collecting = time.Since(paused)
		return false
	})
	figures[expiryMillis] = (time.Since(began) - collecting).Seconds() * 1000

	if err == nil && removed != rows {
		err = fmt.Errorf("%d rows were old, and %d removed", rows, removed)
	}
	return err
}

func collectedMemory() (stats runtime.MemStats) {
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return stats
}
