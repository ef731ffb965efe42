package s3

import (
	"context"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3/internal/format"
)

// Read implements [durable.Engine].
func (e engine) Read(ctx context.Context, key string) (durable.StoredRecord, error) {
	record, _, err := e.ReadWithRows(ctx, key, nil)
	return record, err
}

// ReadWithRows implements bundled.RowReader.
func (e engine) ReadWithRows(ctx context.Context, key string, ids []string) (durable.StoredRecord, []durable.StoredRow, error) {
	o := e.of(key)
	o.awaitTurn(ctx)

	h, rows, err := o.lookUp(ctx, ids)
	if err != nil {
		return durable.StoredRecord{}, nil, err
	}
	return h.record(), storedRows(rows), nil
}

// View implements [durable.Engine].
func (e engine) View(ctx context.Context, key string) ([]byte, error) {
	h, err := e.of(key).load(ctx)
	if err != nil || !h.HasView {
		return nil, err
	}
	return h.View, nil
}

// Commit implements [durable.Engine].
func (e engine) Commit(ctx context.Context, key string, fence backends.Fence, next durable.StoredRecord) (durable.StoredRecord, error) {
	h, err := e.commit(ctx, key, fence, next, nil)
	if err != nil {
		return durable.StoredRecord{}, err
	}
	return durable.StoredRecord{Fence: h.Fence, Behind: h.Marker != 0, Body: next.Body}, nil
}

// CommitWithRows implements bundled.RowCommitter.
func (e engine) CommitWithRows(
	ctx context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow,
) (backends.Fence, error) {
	h, err := e.commit(ctx, key, fence, durable.StoredRecord{Body: body}, rows)
	if err != nil {
		return 0, err
	}
	return h.Fence, nil
}

func (e engine) commit(
	ctx context.Context, key string, fence backends.Fence, next durable.StoredRecord, rows []durable.StoredRow,
) (*head, error) {
	if err := checkSize(len(key) + len(next.Body) + sizeOfRows(rows...)); err != nil {
		return nil, err
	}

	o := e.of(key)
	return o.replaceRecord(ctx, fence, func(d *draft) error {
		d.needsMarker = next.Behind && d.Marker == 0
		if d.needsMarker || d.Parked {
			d.Since = time.Now().UnixMilli()
		}

		d.Key = strings.Clone(key) // The caller may reuse its memory.
		d.Body = next.Body
		d.Parked = false
		o.signCommit(d)

		_, err := o.addRows(ctx, d, rows)
		return err
	})
}

// Refuse implements [durable.Engine].
func (e engine) Refuse(ctx context.Context, key string, fence backends.Fence, refusal string, parked bool) error {
	_, err := e.of(key).replaceRecord(ctx, fence, func(d *draft) error {
		if d.Marker == 0 {
			return conflict()
		}
		if d.Parked {
			d.Since = time.Now().UnixMilli()
		}

		d.Refusal, d.Parked = refusal, parked
		return nil
	})
	return err
}

// Settle implements [durable.Engine].
func (e engine) Settle(ctx context.Context, key string, fence backends.Fence, view []byte, rows []durable.StoredRow) error {
	if fence == 0 {
		return conflict()
	}
	if err := checkSize(len(view)); err != nil {
		return err
	}
	writes, err := splitRows(rows)
	if err != nil {
		return err
	}

	o := e.of(key)
	last := len(writes) - 1
	for _, some := range writes[:last] {
		_, err := o.update(ctx, atFence(fence, o.adding(ctx, some)))
		if err != nil {
			return err
		}
	}

	_, err = o.replaceRecord(ctx, fence, func(d *draft) error {
		d.Marker, d.Since = 0, 0
		d.Refusal, d.Parked = "", false
		if view != nil {
			d.View, d.HasView = view, true
		}

		_, err := o.addRows(ctx, d, writes[last])
		return err
	})
	return err
}

// PutView implements [durable.Copier].
func (e engine) PutView(ctx context.Context, key string, fence backends.Fence, view []byte) error {
	if err := checkSize(len(view)); err != nil {
		return err
	}

	_, err := e.of(key).update(ctx, atFence(fence, func(d *draft) error {
		d.View, d.HasView = view, true
		return nil
	}))
	return err
}

// Delete implements [durable.Engine].
//
// It leaves an empty head, which [DB.Clean] removes later. A server may ignore the condition of a DELETE, and a delayed
// one would then destroy the key's next record. A versioned bucket keeps the older versions until its lifecycle rule
// removes them.
func (e engine) Delete(ctx context.Context, key string, fence backends.Fence) error {
	o := e.of(key)

	_, err := o.update(ctx, atFence(fence, func(d *draft) error {
		d.Head = format.Head{Header: format.Header{
			Life: d.Life, Version: d.Version, Stamps: d.Stamps,
			Last: d.Last, Gone: d.Gone.With(format.Span{1, d.Last}),
		}}
		return nil
	}))
	if err != nil {
		return err
	}

	return notErased("the key is deleted", o.collectParts(ctx))
}

// atFence returns change for a record that exists and has this fence. It conflicts on any other.
func atFence(fence backends.Fence, change func(*draft) error) func(*draft) error {
	return func(d *draft) error {
		if fence == 0 || d.Fence != fence {
			return conflict()
		}
		return change(d)
	}
}

// replaceRecord changes the record that has this fence or, for 0, creates it. The result has a new fence.
func (o objects) replaceRecord(ctx context.Context, fence backends.Fence, change func(*draft) error) (*head, error) {
	next := backends.Fence(1 + rand.Uint64N(math.MaxInt64))
	began := time.Now()

	result, err := o.update(ctx, func(d *draft) error {
		if d.Fence != fence {
			return conflict()
		}

		d.Fence = next
		return change(d)
	})
	if err != nil {
		return nil, err
	}

	o.yieldTurn(result.head, time.Since(began))
	return result.head, nil
}
