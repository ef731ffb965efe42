package bucket

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/outbox"
)

const (
	idleKeys    = 20
	idleSeconds = 300

	expiringKeys = 1000
)

// measureIdleness counts the requests of a process that has written some keys, and gets no more inputs.
func measureIdleness(r round, bucket *remote) (sample load.Sample, err error) {
	lasts := time.Duration(r.scaled(idleSeconds)) * time.Second

	err = r.withProcesses(bucket, 1, func(processes []process) error {
		if err := createKeys(processes[0], idleKeys); err != nil {
			return err
		}

		bucket.resetCounts()
		time.Sleep(lasts)
		all := bucket.TakeCounts()

		sample.Counts = map[string]float64{requestsPerMinute: float64(all.Get+all.Put+all.List+all.Delete) / lasts.Minutes()}
		return nil
	})
	return sample, err
}

// measureExpiry times an expiry that finds no old row, and one that removes the only row of each key.
func measureExpiry(r round, bucket *remote) (load.Sample, error) {
	keys := r.scaled(expiringKeys)

	err := r.withProcesses(bucket, 1, func(processes []process) error { return createKeys(processes[0], keys) })
	if err != nil {
		return load.Sample{}, err
	}

	withoutOld, err := timeExpiry(bucket, false, 0)
	if err != nil {
		return load.Sample{}, err
	}
	withOld, err := timeExpiry(bucket, true, keys)
	if err != nil {
		return load.Sample{}, err
	}

	return load.Sample{Counts: map[string]float64{
		perIdleKey: inMillis(withoutOld) / float64(keys),
		perOldKey:  inMillis(withOld) / float64(keys),
	}}, nil
}

// timeExpiry runs in a new process, which has nothing cached. It fails unless it removes want rows.
func timeExpiry(bucket *remote, rowsAreOld bool, want int) (time.Duration, error) {
	engine, err := openEngine(bucket)
	if err != nil {
		return 0, err
	}
	isOld := func(string, outbox.Entry[line]) bool { return rowsAreOld }

	began := time.Now()
	removed, err := outbox.OnEngine[line](engine).Expire(context.Background(), isOld)
	if err != nil {
		return 0, err
	}
	if removed != want {
		return 0, fmt.Errorf("an expiry has removed %d rows, want %d", removed, want)
	}
	return time.Since(began), nil
}

// createKeys gives so many keys their first line.
func createKeys(via process, count int) error {
	results := newTally(deadline)

	var calling sync.WaitGroup
	for key := range count {
		calling.Go(func() { results.call(via, deposit{Key: strconv.Itoa(key), ID: "first"}) })
	}
	calling.Wait()

	return results.check(via)
}
