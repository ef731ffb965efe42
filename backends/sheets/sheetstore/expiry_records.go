package sheetstore

import (
	"context"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/internal/store/rowstore"
)

var _ rowstore.TableReader = engine{}

// ReadTables implements [rowstore.TableReader]. Seq is zero, because no cell tells a row from a later one with its ID. The rows of
// a key are adjacent, so that a removal has to check few records.
func (e engine) ReadTables(ctx context.Context) (records []rowstore.Record, rows []rowstore.Row, err error) {
	start := time.Now()
	recordCells, rowCells, err := e.scanBoth(ctx)
	if err != nil {
		return nil, nil, err
	}
	e.db.pause.begin(start)

	for _, cells := range recordCells {
		if r, ok := decodeSettled(cells); ok {
			key := string(newDecoder(cells).bytes(columnKey))
			records = append(records, rowstore.Record{Key: key, Fence: uint64(r.Fence), Body: r.Body})
		}
	}

	rows = make([]rowstore.Row, 0, len(rowCells))
	for _, group := range groupByRecord(rowCells) {
		for _, cells := range group {
			rows = append(rows, decodeRemovable(cells))
		}
	}
	return records, rows, nil
}

// scanBoth takes one request if both tables are small.
func (e engine) scanBoth(ctx context.Context) (records, rows []sheets.Row, err error) {
	if !e.db.queue.ReadsInPages(e.records) && !e.db.queue.ReadsInPages(e.rows) {
		seen, err := e.db.read(ctx, e.records, sheets.Selection{Tables: []string{e.records, e.rows}})
		if err != nil {
			return nil, nil, err
		}
		return seen[e.records].inOrder(), seen[e.rows].inOrder(), nil
	}

	records, err = e.scan(ctx, e.records, columnBody, columnState, columnFence, columnFormat)
	if err != nil {
		return nil, nil, err
	}
	rows, err = e.scan(ctx, e.rows, columnRecord, columnID, columnBody, columnFormat)
	return records, rows, err
}

// decodeSettled reports false if the record is absent, pending or damaged.
func decodeSettled(cells sheets.Row) (record, bool) {
	r, err := decodeRecord(cells)
	return r, err == nil && r.Fence != 0 && !r.Behind && hasVersion(cells)
}

// ReplaceBodies implements [rowstore.TableReader].
func (e engine) ReplaceBodies(ctx context.Context, records []rowstore.Record) error {
	for len(records) > 0 {
		n := e.fittingReplacements(records)
		if err := e.replaceTogether(ctx, records[:n]); err != nil {
			return err
		}
		records = records[n:]
	}
	return nil
}

// fittingReplacements returns how many of records one transaction takes, which is at least one.
func (e engine) fittingReplacements(records []rowstore.Record) int {
	var empty snapshot
	total := 0
	for i, next := range records {
		_, size, _ := empty.tasks(e.replacement(record{}, next)) // An invalid change fails its operation later.
		total += size
		if i == maxChunk || i > 0 && total > maxBytes/2 {
			return i
		}
	}
	return len(records)
}

// replaceTogether gives up after a few attempts, because each one that is overtaken stays in the queue with all its tasks.
func (e engine) replaceTogether(ctx context.Context, records []rowstore.Record) error {
	const maxAttempts = 3

	needs := sheets.Selection{Keys: map[string][]string{}}
	for _, next := range records {
		needs.Keys[e.records] = append(needs.Keys[e.records], encode(next.Key))
	}

	// The writers of this process share the transaction, and so cannot overtake it.
	attempts := 0
	return e.db.writeAfterPause(ctx, e.records, needs, func(seen snapshot) (changes []change, _ error) {
		for _, next := range records {
			current, ok := decodeSettled(seen.row(e.records, encode(next.Key)))
			if ok && uint64(current.Fence) == next.Fence {
				changes = append(changes, e.replacement(current, next))
			}
		}

		attempts++
		if attempts > maxAttempts && len(changes) > 0 {
			return nil, errConflict
		}
		return changes, nil
	})
}

func (e engine) replacement(current record, next rowstore.Record) change {
	return e.advance(next.Key, current, stateProjected, sheets.Row{columnBody: encode(next.Body)})
}
