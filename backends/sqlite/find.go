package sqlite

import (
	"context"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
)

var _ bundled.RowReader = engine{}

// recordRead is a request to read a record with some of its rows and, once it has run, the result.
type recordRead struct {
	kind, key string
	ids       []string // The IDs of the rows to find.

	record durable.StoredRecord
	rows   []durable.StoredRow
}

// ReadWithRows implements [bundled.RowReader].
func (e engine) ReadWithRows(ctx context.Context, key string, ids []string) (durable.StoredRecord, []durable.StoredRow, error) {
	op := &recordRead{kind: e.kind, key: key, ids: ids}
	if err := e.sharedReads.Do(ctx, op); err != nil {
		return durable.StoredRecord{}, nil, e.classifyRead(err)
	}
	return e.completeRecord(key, op.record), op.rows, nil
}

func (op *recordRead) isSingleLookup() bool { return len(op.ids) == 1 }

// run reads the record and the row of the first ID in one statement. More IDs take further statements.
func (op *recordRead) run(t *tx) error {
	var firstID any // NULL, which matches no row, if op has no IDs.
	var otherIDs []string
	if len(op.ids) > 0 {
		firstID, otherIDs = op.ids[0], op.ids[1:]
	}

	var fence int64
	var hasRow bool
	var rowBody []byte
	result := t.stmt(selectRecordAndRow).QueryRow(op.kind, op.key, firstID)
	if err := result.Scan(&fence, &op.record.Behind, &op.record.Refusal, &op.record.Body, &hasRow, &rowBody); err != nil {
		return err
	}

	op.record.Fence = backends.Fence(fence)
	if hasRow {
		op.rows = append(op.rows, durable.StoredRow{ID: op.ids[0], Body: rowBody})
	}

	for args := range lookupArgs(otherIDs, rowsPerLookup, op.kind, op.key) {
		found, err := queryAllIn(t, rowColumns, selectRowsByID, args...)
		if err != nil {
			return err
		}
		op.rows = append(op.rows, found...)
	}
	return nil
}
