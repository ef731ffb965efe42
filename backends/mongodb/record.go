package mongodb

import (
	"cmp"
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

func now() bson.DateTime { return bson.NewDateTimeFromTime(time.Now()) }

// orEmpty restores an empty value, which is not stored. To callers, nil means absent.
func orEmpty(value []byte) []byte {
	if value == nil {
		return []byte{}
	}
	return value
}

func (e engine) Read(ctx context.Context, key string) (durable.StoredRecord, error) {
	if err := checkNames(key); err != nil {
		return durable.StoredRecord{}, err
	}
	p := e.partition(key)
	result, err := e.read(ctx, read{p: p, docs: []ref{p.record(), p.queue()}})
	if err != nil {
		return durable.StoredRecord{}, err
	}
	r, err := decode[recordDoc](result, p.record())
	q, queueErr := decode[queueDoc](result, p.queue())
	return durable.StoredRecord{
		Fence: r.Fence, Behind: r.Behind, Body: r.Body, Refusal: r.Refusal, Parked: r.Parked, Contended: len(q.Tickets) > 0,
	}, cmp.Or(err, queueErr)
}

// withRecord runs change in a transaction if the record of key has this fence. change must write or
// lock the record.
func (e engine) withRecord(ctx context.Context, key string, fence backends.Fence, change func(context.Context, *writeSet, recordDoc) error) error {
	if err := checkNames(key); err != nil {
		return err
	}
	at := e.partition(key).record()
	return e.transact(ctx, at.Partition, "", func(ctx context.Context, w *writeSet) error {
		r, err := get[recordDoc](ctx, e.docs, at)
		if err != nil || r.Fence != fence {
			return cmp.Or(err, errConflict)
		}
		r.Doc.Ref = at
		return change(ctx, w, r)
	})
}

// putRecord writes r with a new fence, which it returns.
func (e engine) putRecord(w *writeSet, r recordDoc) backends.Fence {
	all := e.recordsTag()
	switch {
	case r.Parked:
		r.Doc.Tags, r.Since = []tag{all, all.parked()}, 0
	case r.Behind:
		r.Doc.Tags, r.Since = []tag{all, all.pending()}, cmp.Or(r.Since, now())
	default:
		r.Doc.Tags, r.Since = []tag{all}, 0
	}
	r.Fence = newFence()
	w.put(r.Doc.Ref, r)
	return r.Fence
}

func (e engine) Commit(ctx context.Context, key string, fence backends.Fence, next durable.StoredRecord) (stored durable.StoredRecord, err error) {
	err = e.withRecord(ctx, key, fence, func(_ context.Context, w *writeSet, r recordDoc) error {
		r.Body, r.Behind, r.Parked = next.Body, r.Behind || next.Behind, false
		stored = durable.StoredRecord{Fence: e.putRecord(w, r), Behind: r.Behind, Body: r.Body}
		return nil
	})
	return stored, err
}

func (e engine) Refuse(ctx context.Context, key string, fence backends.Fence, refusal string, parked bool) error {
	return e.withRecord(ctx, key, fence, func(_ context.Context, w *writeSet, r recordDoc) error {
		if !r.Behind {
			return errConflict
		}
		r.Refusal, r.Parked = refusal, parked
		e.putRecord(w, r)
		return nil
	})
}

func (e engine) Settle(ctx context.Context, key string, fence backends.Fence, view []byte, rows []durable.StoredRow) error {
	p := e.partition(key)
	return e.withRecord(ctx, key, fence, func(ctx context.Context, w *writeSet, r recordDoc) error {
		e.putRecord(w, recordDoc{Doc: r.Doc, Body: r.Body})
		if view != nil {
			w.put(p.view(), bodyDoc{Doc: p.view().doc(), Body: view})
		}
		return e.addRows(ctx, w, p, rows)
	})
}

func (e engine) Delete(ctx context.Context, key string, fence backends.Fence) error {
	return e.withRecord(ctx, key, fence, func(_ context.Context, w *writeSet, r recordDoc) error {
		w.remove(r.Doc.Ref)
		w.removeAll(descendants(r.Doc.Ref))
		return nil
	})
}

func (e engine) View(ctx context.Context, key string) ([]byte, error) {
	view, err := latest[bodyDoc](ctx, e.DB, e.partition(key).view())
	if err != nil || view.Doc.Ref.ID == "" {
		return nil, err
	}
	return orEmpty(view.Body), nil
}
