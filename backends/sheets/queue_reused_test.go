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

func TestSubmitKeepsCopiesOfKeysAndIDs(t *testing.T) {
	one(t, func(w world) {
		q := w.start()
		var request reused.Request
		first := assert.Value(q.Submit(w.Context(), lent(&request, insert("first", "1", "Ann"))))
		request.End()

		repeated := assert.Value(q.Submit(w.Context(), insert("first", "1", "Ann")))
		assert.Equal(w, repeated.Result.Sequence, first.Result.Sequence)
		w.wantColumn(0, "first-1")
	})
}

func TestEnqueueTasksKeepsCopiesOfKeysAndIDs(t *testing.T) {
	one(t, func(w world) {
		q := w.start()
		var request reused.Request
		first := w.enqueue(q, lent(&request, insert("first", "1", "Ann")))[0]
		request.End()

		repeated := w.enqueue(q, insert("first", "1", "Ann"))[0]
		assert.Equal(w, repeated.Sequence, first.Sequence)
		w.processAll(q)
		w.wantColumn(0, "first-1")
	})
}

func TestAReceiptKeepsACopyOfItsID(t *testing.T) {
	one(t, func(w world) {
		q := w.start()
		w.enqueue(q, insert("first", "1", "Ann"))

		var request reused.Request
		receipt := assert.Value(q.Lookup(w.Context(), request.String("first")))
		request.End()

		w.processAll(q)
		assert.Equal(w, assert.Value(receipt.Wait(w.Context())).Status, sheets.StatusDone)
	})
}
