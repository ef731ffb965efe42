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

// orEmpty turns nil into an empty slice. An empty value is not stored, but to callers nil means that there is no value.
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
	result, err := e.read(ctx, readRequest{p: p, docs: []ref{p.record(), p.queue()}})
	if err != nil {
		return durable.StoredRecord{}, err
	}

	r, err := decode[recordDoc](result, p.record())
	q, queueErr := decode[queueDoc](result, p.queue())
	return durable.StoredRecord{
		Fence:     r.Fence,
		Behind:    r.Behind,
		Body:      r.Body,
		Refusal:   r.Refusal,
		Parked:    r.Parked,
		Contended: len(q.Tickets) > 0,
	}, cmp.Or(err, queueErr)
}

// withRecord runs change in a transaction if the record of key has this fence. change must write or lock the record, or
// the transaction would not conflict with a concurrent change of the fence.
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

		r.Doc.Ref = at // It is still empty if the record does not exist.
		return change(ctx, w, r)
	})
}

// putRecord writes r with the tags of its listings and a new fence, and returns that fence.
func (e engine) putRecord(w *writeSet, r recordDoc) backends.Fence {
	all := e.recordsTag()
	switch {
	case r.Parked:
		r.Doc.Tags = []tag{all, all.parked()}
		r.Since = 0
	case r.Behind:
		r.Doc.Tags = []tag{all, all.pending()}
		r.Since = cmp.Or(r.Since, now())
	default:
		r.Doc.Tags = []tag{all}
		r.Since = 0
	}

	r.Fence = newFence()
	w.put(r.Doc.Ref, r)
	return r.Fence
}

func (e engine) Commit(ctx context.Context, key string, fence backends.Fence, next durable.StoredRecord) (stored durable.StoredRecord, err error) {
	err = e.withRecord(ctx, key, fence, func(_ context.Context, w *writeSet, r recordDoc) error {
		w.checkValue(next.Body)
		r.Body = next.Body
		r.Behind = r.Behind || next.Behind // A commit never clears the marker.
		r.Parked = false

		storedFence := e.putRecord(w, r)
		stored = durable.StoredRecord{Fence: storedFence, Behind: r.Behind, Body: r.Body}
		return nil
	})
	return stored, err
}

func (e engine) Refuse(ctx context.Context, key string, fence backends.Fence, refusal string, parked bool) error {
	return e.withRecord(ctx, key, fence, func(_ context.Context, w *writeSet, r recordDoc) error {
		if !r.Behind {
			return errConflict
		}

		r.Refusal = refusal
		r.Parked = parked
		e.putRecord(w, r)
		return nil
	})
}

func (e engine) Settle(ctx context.Context, key string, fence backends.Fence, view []byte, rows []durable.StoredRow) error {
	p := e.partition(key)
	return e.withRecord(ctx, key, fence, func(ctx context.Context, w *writeSet, r recordDoc) error {
		e.putRecord(w, recordDoc{Doc: r.Doc, Body: r.Body}) // This clears the marker and the refusal.
		if view != nil {
			w.checkValue(view)
			w.put(p.view(), bodyDoc{Doc: p.view().doc(), Body: view})
		}
		return e.addRows(ctx, w, p, rows)
	})
}

func (e engine) Delete(ctx context.Context, key string, fence backends.Fence) error {
	return e.removeFenced(ctx, key, fence, func(_ context.Context, w *writeSet, r recordDoc) error {
		w.remove(r.Doc.Ref)
		w.removeAll(descendants(r.Doc.Ref))
		return nil
	})
}

func (e engine) View(ctx context.Context, key string) ([]byte, error) {
	view, err := getLatest[bodyDoc](ctx, e.DB, e.partition(key).view())
	if err != nil || view.Doc.Ref.ID == "" {
		return nil, err
	}
	return orEmpty(view.Body), nil
}
