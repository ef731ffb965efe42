package main

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/outbox"
)

// purchase is an input of BenchmarkRejections.
type purchase struct {
	ID, Item string
	Valid    bool
}

var errInvalidPurchase = errors.New("the purchase is invalid")

// BenchmarkRejections reports what an input costs an outbox in memory, in batches of 256. The ratio compares that with a fold
// of the same functions, which applies each input once and undoes nothing. The two take turns.
func BenchmarkRejections(b *testing.B) {
	count := func(sold int, p purchase) (int, int, error) {
		if !p.Valid {
			return sold, 0, errInvalidPurchase
		}
		return sold + 1, sold, nil
	}
	checkFirst := func(sold map[string]int, p purchase) (map[string]int, int, error) {
		if !p.Valid {
			return sold, 0, errInvalidPurchase
		}
		sold[p.Item]++
		return sold, sold[p.Item], nil
	}
	changeFirst := func(sold map[string]int, p purchase) (map[string]int, int, error) {
		sold[p.Item]++
		if !p.Valid {
			return sold, 0, errInvalidPurchase
		}
		return sold, sold[p.Item], nil
	}

	promised := outbox.Config{ChecksFirst: true}

	for _, rejected := range []int{0, 1, 25, 256} {
		b.Run(fmt.Sprintf("flat/%d rejected", rejected), func(b *testing.B) { compareWithPlainFold(b, 0, count, outbox.Config{}, rejected) })

		for _, entries := range []int{20, 10_000} {
			sold := make(map[string]int, entries)
			for i := range entries {
				sold["item-"+strconv.Itoa(i)] = i
			}

			name := fmt.Sprintf("%d entries/%d rejected", entries, rejected)
			b.Run(name, func(b *testing.B) { compareWithPlainFold(b, sold, checkFirst, outbox.Config{}, rejected) })
			b.Run(name+" with ChecksFirst", func(b *testing.B) { compareWithPlainFold(b, sold, checkFirst, promised, rejected) })
			if rejected > 0 {
				b.Run(name+" after a change", func(b *testing.B) { compareWithPlainFold(b, sold, changeFirst, outbox.Config{}, rejected) })
			}
		}
	}
}

func compareWithPlainFold[S any](b *testing.B, start S, step func(S, purchase) (S, int, error), config outbox.Config, rejected int) {
	write := outbox.New(func(p purchase) string { return p.ID }, step, config)
	plain := write
	plain.Fold = fold.New[error](write.Fold.ID, write.Fold.Read, write.Fold.Step, write.Fold.Write, write.Fold.Retry).For(write.Fold.ReadFor)

	batch := make([]purchase, 256)
	for i := range batch {
		batch[i] = purchase{ID: strconv.Itoa(i), Item: "item-" + strconv.Itoa(i%20), Valid: true}
	}
	for i := range rejected {
		batch[(2*i+1)*len(batch)/(2*rejected)].Valid = false
	}

	var times, ratios []float64
	var allocations uint64
	for b.Loop() {
		plainTook, _ := timeOneBatch(b, plain, start, batch)
		took, allocated := timeOneBatch(b, write, start, batch)

		times = append(times, float64(took)/float64(len(batch)))
		ratios = append(ratios, float64(took)/float64(plainTook))
		allocations = allocated
	}

	slices.Sort(times)
	slices.Sort(ratios)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(times[len(times)/2], "ns/input")
	b.ReportMetric(float64(allocations)/float64(len(batch)), "allocs/input")
	b.ReportMetric(ratios[len(ratios)/2], "ratio")
}

// timeOneBatch stores start in a new table, and measures one call.
func timeOneBatch[S any](b *testing.B, write outbox.Pipeline[S, purchase, int], start S, batch []purchase) (took time.Duration, allocations uint64) {
	table := outbox.InMemory[int]()
	var read outbox.Record[S, int]
	_, err := write.Fold.Write(table, b.Context(), "shop", read, outbox.Record[S, int]{State: start})
	if err != nil {
		b.Fatal(err)
	}

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	began := time.Now()
	_, err = write.Provide(table).Call(b.Context(), "shop", batch)
	took = time.Since(began)
	runtime.ReadMemStats(&after)

	if err != nil {
		b.Fatal(err)
	}
	return took, after.Mallocs - before.Mallocs
}
