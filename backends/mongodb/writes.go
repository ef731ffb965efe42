package mongodb

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/goferry/goferry/backends"
)

const (
	// valueLimit is the size from which a body, state, entry or row is rejected.
	valueLimit = 15 << 20
	// maxDocument leaves a margin below MongoDB's limit of 16 MiB. It exceeds valueLimit, because a document also has
	// names, and grows after its commit: a head by each new view, and a record by a refusal.
	maxDocument = valueLimit + 512<<10
	// maxTransaction protects the server's cache, which must hold all writes of a transaction.
	maxTransaction = 32 << 20
)

var errSize = fmt.Errorf("%w: a document may have %d MiB and a transaction %d MiB", backends.ErrTooLarge, valueLimit>>20, maxTransaction>>20)

// writeSet buffers the writes of a transaction, to send one request per type of write: first
// deletes, then updates, then inserts. So writes of different types do not keep their order, and a read
// in the transaction sees none of them until flush is called.
type writeSet struct {
	docs                      *mongo.Collection
	deletes, updates, inserts []mongo.WriteModel
	size                      int   // The bytes of all documents so far, including those that were flushed.
	err                       error // The first failure of encode or checkValue, which flush reports.

	shared *Batch // The writes of views, if several keys share the transaction.
}

// encode returns document as BSON. It records an error in w if that fails or exceeds a size limit.
func (w *writeSet) encode(document any) bson.Raw {
	raw, err := bson.Marshal(document)
	w.size += len(raw)
	if len(raw) > maxDocument || w.size > maxTransaction {
		err = errSize
	}

	w.err = cmp.Or(w.err, err)
	return raw
}

// checkValue records an error in w if value, which the caller is about to store, is too large.
func (w *writeSet) checkValue(value []byte) {
	if len(value) >= valueLimit {
		w.err = cmp.Or(w.err, errSize)
	}
}

// insert adds a document that must not exist yet.
func (w *writeSet) insert(document any) {
	w.inserts = append(w.inserts, mongo.NewInsertOneModel().SetDocument(w.encode(document)))
}

// put replaces the document r, or creates it.
func (w *writeSet) put(r ref, document any) {
	w.updates = append(w.updates, mongo.NewReplaceOneModel().SetFilter(r).SetReplacement(w.encode(document)).SetUpsert(true).SetHint(idIndex))
}

// lock makes the transaction conflict with every other that writes r, if r exists. It writes a random value, because
// neither a read nor a write that changes nothing takes a lock.
func (w *writeSet) lock(r ref) {
	w.updates = append(w.updates, mongo.NewUpdateOneModel().SetFilter(r).SetUpdate(bson.M{"$set": bson.M{"lock": randomID()}}).SetHint(idIndex))
}

// setAll sets a field in all documents that match q.
func (w *writeSet) setAll(q query, field string, value []byte) {
	w.updates = append(w.updates, mongo.NewUpdateManyModel().SetFilter(q.filter).SetUpdate(bson.M{"$set": bson.M{field: value}}).SetHint(q.index))
}

func (w *writeSet) remove(r ref) {
	w.deletes = append(w.deletes, mongo.NewDeleteOneModel().SetFilter(r).SetHint(idIndex))
}

func (w *writeSet) removeAll(q query) {
	w.deletes = append(w.deletes, mongo.NewDeleteManyModel().SetFilter(q.filter).SetHint(q.index))
}

// take adds the writes of other, whose size has started from that of w.
func (w *writeSet) take(other *writeSet) {
	w.deletes = append(w.deletes, other.deletes...)
	w.updates = append(w.updates, other.updates...)
	w.inserts = append(w.inserts, other.inserts...)
	w.size = other.size
	w.err = cmp.Or(w.err, other.err)
}

// flush sends the buffered writes, which takes their locks.
func (w *writeSet) flush(ctx context.Context) error {
	writes := slices.Concat(w.deletes, w.updates, w.inserts)
	w.deletes = nil
	w.updates = nil
	w.inserts = nil
	if w.err != nil || len(writes) == 0 {
		return w.err
	}

	_, err := w.docs.BulkWrite(ctx, writes)
	if mongo.IsDuplicateKeyError(err) {
		return backends.ErrCommitted // Only an idDoc is inserted without knowing that it is absent.
	}
	return err
}
