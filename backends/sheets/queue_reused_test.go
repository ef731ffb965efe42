package sheets_test

import (
	"testing"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/reused"
)

// lent returns tx with IDs and keys in the memory of request.
func lent(request *reused.Request, tx sheets.Transaction) sheets.Transaction {
	tx.ID = request.String(tx.ID)
	tx.Tasks[0].ID = request.String(tx.Tasks[0].ID)
	tx.Tasks[0].KeyValue = request.String(tx.Tasks[0].KeyValue)
	return tx
}

func TestTheQueueKeepsCopiesOfKeysAndIDs(t *testing.T) {
	one(t, func(w world) {
		q := w.start()
		var request reused.Request

		submitted := assert.Value(q.Submit(w.Context(), lent(&request, insert("first", "1", "Ann")))).Result
		request.End()
		enqueued := w.enqueue(q, lent(&request, insert("second", "2", "Bob")))[0]
		request.End()
		found := assert.Value(q.Lookup(w.Context(), request.String("second")))
		request.End()
		w.processAll(q)

		repeated := w.enqueue(q, insert("first", "1", "Ann"), insert("second", "2", "Bob"))
		assert.Equal(w, repeated[0].Sequence, submitted.Sequence)
		assert.Equal(w, repeated[1].Sequence, enqueued.Sequence)
		assert.Equal(w, assert.Value(found.Wait(w.Context())).Status, sheets.StatusDone)
	})
}
