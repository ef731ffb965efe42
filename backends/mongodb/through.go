package mongodb

import (
	"context"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
)

var _ bundled.RowCommitter[durable.StoredRow] = engine{}

// CommitWithRows implements [bundled.RowCommitter].
func (e engine) CommitWithRows(
	ctx context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow,
) (backends.Fence, error) {
	var newFence backends.Fence
	err := e.withRecord(ctx, key, fence, func(ctx context.Context, w *writeSet, r recordDoc) error {
		w.checkValue(body)
		r.Body = body
		newFence = e.putRecord(w, r)

		return e.addRows(ctx, w, e.partition(key), rows)
	})
	if err != nil {
		return 0, err
	}
	return newFence, nil
}
