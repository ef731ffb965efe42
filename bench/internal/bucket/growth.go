package bucket

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/internal/store/bundled"
)

// The history of the key that has grown.
const (
	oldKey       = "old"
	oldBatches   = 600
	rowsPerBatch = 500
)

func oldDeposit(number int) deposit { return deposit{Key: oldKey, ID: fmt.Sprintf("%026d", number)} }

// measureGrowth times the first input of a process on a key with a long history. The caller repeats a call that fails.
func measureGrowth(r round, bucket *remote) (sample load.Sample, err error) {
	rows, err := r.writeHistory(bucket)
	if err != nil {
		return sample, err
	}

	err = r.withProcesses(bucket, 1, func(processes []process) error {
		began := time.Now()
		first, err := processes[0].insist(oldDeposit(rows + 1))
		if err != nil {
			return err
		}
		sample.Counts = map[string]float64{firstInput: inMillis(time.Since(began))}

		duplicate, err := processes[0].insist(oldDeposit(1))
		if err != nil {
			return err
		}
		if first.N != rows+1 || duplicate.N != 1 {
			return fmt.Errorf("a new input and the oldest got the lines %d and %d, want %d and 1", first.N, duplicate.N, rows+1)
		}
		return nil
	})
	return sample, err
}

// writeHistory returns the number of its rows. It writes whole batches, because a call for each input would take most of
// the section's CPU time.
func (r round) writeHistory(bucket *remote) (int, error) {
	write, err := r.batchWriter(bucket)
	if err != nil {
		return 0, err
	}

	var state account
	for number := range r.scaled(oldBatches) {
		lines := map[string]line{}
		for range rowsPerBatch {
			input := oldDeposit(state.Lines + 1)
			state, lines[input.ID] = book(state, input)
		}

		if err := write(number, batch{state, lines}); err != nil {
			return 0, err
		}
	}
	return state.Lines, nil
}

// batchWriter returns a function that stores the next batch of the old key as the round's contender would.
func (r round) batchWriter(bucket *remote) (func(number int, b batch) error, error) {
	ctx := context.Background()

	if r.Contender == byHand {
		store := Objects{bucket.client()}
		return func(number int, b batch) error {
			_, err := store.Put(ctx, batchName(oldKey, number), "", b)
			return err
		}, nil
	}

	engine, err := openEngine(bucket)
	if err != nil {
		return nil, err
	}
	committer, ok := engine.(bundled.RowCommitter[durable.StoredRow])
	if !ok {
		return nil, errors.New("the store does not commit rows with their record")
	}

	var fence backends.Fence
	return func(_ int, b batch) error {
		body, rows, err := b.asOutbox()
		if err != nil {
			return err
		}
		fence, err = committer.CommitWithRows(ctx, oldKey, fence, body, rows)
		return err
	}, nil
}

// asOutbox returns the record and the rows that an outbox stores for b.
func (b batch) asOutbox() (body []byte, rows []durable.StoredRow, err error) {
	for _, id := range slices.Sorted(maps.Keys(b.Lines)) {
		row, err := json.Marshal(b.Lines[id])
		if err != nil {
			return nil, nil, err
		}
		rows = append(rows, durable.StoredRow{ID: id, Body: row})
	}

	body, err = json.Marshal(map[string]any{"version": 1, "state": b.Account})
	return body, rows, err
}
