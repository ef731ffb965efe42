package hint

import "context"

// RowReader is an engine that can read a record and look up rows of its key in one request. Record and Row are
// durable.StoredRecord and durable.StoredRow, whose package imports this one.
type RowReader[Record, Row any] interface {
	// ReadWithRows returns what Read and FindRows would, at one moment.
	ReadWithRows(ctx context.Context, key string, ids []string) (Record, []Row, error)
}
