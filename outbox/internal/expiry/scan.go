package expiry

import (
	"context"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/store/enginecall"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// byTables reads all records and rows at once. It needs no random start, because a key without old rows costs nothing, and
// Google Sheets returns the key with the oldest row first.
func (r *run) byTables(ctx context.Context, reader rowstore.TableReader) {
	r.scanning = true

	records, rows, err := reader.ReadTables(ctx)
	if err != nil {
		r.end(enginecall.Error(ctx, op, nil, err))
		return
	}

	// What earlier runs have left comes first, in case no run ever gets to its end.
	records = r.dropCopiesTogether(ctx, reader, records, rows)

	finished := map[string]bool{}
	kept := rows[:0]
	for _, row := range rows {
		if !r.goesOn(ctx) {
			return
		}
		if finished[row.Key] || r.take(ctx, row) == 0 {
			finished[row.Key] = true
			kept = append(kept, row)
		}
	}
	r.flush(ctx)

	r.dropCopiesTogether(ctx, reader, records, kept)
}

// dropCopiesTogether rewrites the records whose copy begins with a row that is not among rows, and returns the other records.
func (r *run) dropCopiesTogether(
	ctx context.Context, reader rowstore.TableReader, records []rowstore.Record, rows []rowstore.Row,
) (others []rowstore.Record) {
	missing := map[string]string{}
	for _, record := range records {
		if id, copied := FirstCopied(record.Body); copied {
			missing[record.Key] = id
		}
	}
	for _, row := range rows {
		if missing[row.Key] == row.ID {
			delete(missing, row.Key)
		}
	}

	var rewritten []rowstore.Record
	for _, record := range records {
		if _, stale := missing[record.Key]; !stale {
			others = append(others, record)
		} else if body, ok := WithoutCopy(record.Body); ok {
			rewritten = append(rewritten, rowstore.Record{Key: record.Key, Fence: record.Fence, Body: body})
		}
	}
	if len(rewritten) == 0 || !r.goesOn(ctx) {
		return others
	}

	err := enginecall.Error(ctx, op, nil, reader.ReplaceBodies(ctx, rewritten))
	if failure.IsConflict(err) || failure.IsPermanent(err) {
		r.giveUp(err)
	} else {
		r.end(err)
	}
	return others
}
